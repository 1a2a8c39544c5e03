/** Requests a token from an identity provider with the client credentials grant. Source: RFC 6749 section 4.4, KIP-768. */
import { type Deadline, DeadlineExceeded, type Io, IoFailed } from "../../io/mod.ts";
import { KafkaError } from "../errors.ts";
import type { ClientCredentialsLogin } from "./types.ts";

/** Statuses below 500 after which a later request may succeed. */
const TEMPORARY = [408, 429];

/**
 * Returns the token. Its lifetime is 0 if the provider does not state it.
 * @throws {KafkaError} `SASL_AUTHENTICATION_FAILED`, retriable unless the provider has refused the request.
 */
export async function requestToken(
  { net }: Io,
  { tokenUrl, scope }: ClientCredentialsLogin,
  authorization: string,
  deadline: Deadline,
): Promise<{ readonly token: string; readonly lifetimeMs: number }> {
  const { origin, pathname } = new URL(tokenUrl);
  const failure = (why: string, retriable: boolean) =>
    new KafkaError("SASL_AUTHENTICATION_FAILED", `Cannot get a token from "${origin}${pathname}": ${why}`, { retriable });
  const request = new Request(tokenUrl, {
    method: "POST",
    headers: { authorization, "accept": "application/json", "content-type": "application/x-www-form-urlencoded" },
    body: String(new URLSearchParams({ grant_type: "client_credentials", ...(scope !== undefined && { scope }) })),
  });
  const response = await net.fetch(request, deadline).catch((error: unknown) => {
    if (error instanceof IoFailed) throw failure(error.reason, true);
    throw error instanceof DeadlineExceeded ? failure(`no answer in ${Math.round(error.budgetMs)} ms`, true) : error;
  });
  // An error page need not be JSON. The status then explains the failure.
  const body: Readonly<Record<string, unknown>> = Object(
    await response.json().catch((error) => error instanceof SyntaxError ? {} : Promise.reject(error)),
  );
  const { access_token: token, expires_in: seconds, error } = body;
  if (response.ok && typeof token === "string") return { token, lifetimeMs: (Number(seconds) || 0) * 1000 };
  const { status } = response;
  const answer = `it answers ${status}${typeof error === "string" ? ` (${error.slice(0, 100)})` : " without a token"}`;
  if (status >= 500 || TEMPORARY.includes(status)) throw failure(answer, true);
  throw failure(`${answer}. Check the URL, the client id, its secret and the scope`, false);
}
