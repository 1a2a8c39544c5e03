/** Opens a session: with a password, with a token, or with single sign-on (docs/decisions/89_single_sign_on.md). */
import { signal } from "@preact/signals";
import { api, ApiError, type Me, refresh, type Responses } from "../ui/mod.ts";

/** The provider sends the browser back to this page, with the prefix of any proxy. */
const redirectUri = location.origin + location.pathname.replace(/\/?$/, "/");
/** Only this tab has the entry, so a link from another person cannot finish a login. */
const STORAGE_KEY = `sign-on ${redirectUri}`;

/** `returning`: the browser has come back from the identity provider, and the node checks the result. */
export const loginState = signal<"idle" | "busy" | "returning" | Error>("idle");

export async function logIn(authorization: string): Promise<void> {
  await api("POST", ["session"], { headers: { authorization } });
  await requireSession();
  refresh();
}

export async function startSignOn(): Promise<void> {
  const { url, secret } = await api<Responses.SignOnStart>("GET", ["sso", "start"], { query: { redirectUri } });
  sessionStorage.setItem(STORAGE_KEY, JSON.stringify({ secret, view: location.hash.slice(1) }));
  location.assign(url);
}

async function finishSignOn(query: string): Promise<void> {
  history.replaceState(null, "", redirectUri);
  const started = sessionStorage.getItem(STORAGE_KEY);
  sessionStorage.removeItem(STORAGE_KEY);
  if (started === null) throw new Error("This login was not started in this tab, or was already used: log in again");
  const { secret, view } = JSON.parse(started) as { secret: string; view: string };
  location.replace(`#${view}`);
  await api("PUT", ["sso"], { body: { redirectUri, secret, query } });
  await requireSession();
  location.reload();
}

async function requireSession(): Promise<void> {
  const hasSession = await api<Me>("GET", ["me"]).then(({ hasSession }) => hasSession, (error) => {
    if (error instanceof ApiError && error.status === 401) return false;
    throw error;
  });
  if (!hasSession) {
    throw new Error("The credentials are correct, but the session did not arrive: allow cookies in the browser and in any proxy");
  }
}

if (new URLSearchParams(location.search).has("state")) {
  loginState.value = "returning";
  finishSignOn(location.search).catch((error: Error) => loginState.value = error);
}
