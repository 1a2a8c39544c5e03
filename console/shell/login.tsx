/** The login form. It exchanges a password or a token for the cookie of a session. */
import { useEffect, useState } from "preact/hooks";
import { api, ApiError, Button, type Me, Notice, refresh, TextArea, TextField, useForm } from "../ui/mod.ts";
import { Brand } from "./sidebar.tsx";

/** @param onCancel null if the node needs a login. */
export function Login({ onCancel }: { readonly onCancel: (() => void) | null }) {
  const [{ user, password, token }, bind] = useForm({ user: "", password: "", token: "" });
  const [usesToken, setUsesToken] = useState(false);
  const [state, setState] = useState<"idle" | "busy" | Error>("idle");
  useEffect(() => void (document.title = "Log in · Barnabas"), []);
  const submit = async (event: Event) => {
    event.preventDefault();
    setState("busy");
    const basic = btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${password}`)));
    const authorization = usesToken ? `Bearer ${encodeURI(token.replace(/^\s*Bearer|\s/g, ""))}` : `Basic ${basic}`;
    setState(await logIn(authorization).then(() => "idle" as const, (error: Error) => error));
  };
  return (
    <main class="centered">
      <form class="login card stack" onSubmit={submit} aria-busy={state === "busy"}>
        <Brand />
        <h1>Log in</h1>
        {usesToken ? <TextArea label="Token" hint="A JSON Web Token of your identity provider" {...bind("token")} /> : (
          <>
            <TextField label="User" autocomplete="username" required hint="The same user as for Kafka clients" {...bind("user")} />
            <TextField label="Password" type="password" autocomplete="current-password" required {...bind("password")} />
          </>
        )}
        {state instanceof Error && <Notice tone="bad">{state.message}</Notice>}
        <Button type="submit" kind="primary">Log in</Button>
        <Button kind="quiet" onClick={() => setUsesToken(!usesToken)}>{usesToken ? "Use a password" : "Use a token"}</Button>
        {onCancel && <Button kind="quiet" onClick={onCancel}>Continue without a login</Button>}
      </form>
    </main>
  );
}

async function logIn(authorization: string): Promise<void> {
  await api("POST", ["session"], { headers: { authorization } });
  const hasSession = await api<Me>("GET", ["me"]).then(({ hasSession }) => hasSession, (error) => {
    if (error instanceof ApiError && error.status === 401) return false;
    throw error;
  });
  if (!hasSession) {
    throw new Error("The credentials are correct, but the session did not arrive: allow cookies in the browser and in any proxy");
  }
  refresh();
}
