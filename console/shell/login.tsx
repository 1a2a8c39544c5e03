/** The login form, and the page for a user without permissions. */
import { useState } from "preact/hooks";
import {
  api,
  Button,
  copy,
  Facts,
  type Me,
  Notice,
  Page,
  type Responses,
  TextArea,
  TextField,
  useData,
  useForm,
  useTitle,
} from "../ui/mod.ts";
import { Outage } from "./outage.tsx";
import { logIn, loginState, startSignOn } from "./session.ts";
import { Brand } from "./sidebar.tsx";

/** @param onCancel null if the node needs a login. */
export function Login({ onCancel }: { readonly onCancel: (() => void) | null }) {
  const [{ user, password, token }, bind] = useForm({ user: "", password: "", token: "" });
  const [usesToken, setUsesToken] = useState(false);
  const state = loginState.value;
  const issuer = useData((signal) => api<Responses.SignOn>("GET", ["sso"], { signal }), []).data?.issuer;
  useTitle("Log in");
  const submit = (event: Event) => {
    event.preventDefault();
    const basic = btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${password}`)));
    const authorization = usesToken ? `Bearer ${encodeURI(token.replace(/^\s*Bearer|\s/g, ""))}` : `Basic ${basic}`;
    attempt(logIn(authorization));
  };
  return (
    <main class="centered">
      <Outage />
      <form class="login card stack" onSubmit={submit} aria-busy={state === "busy"}>
        <Brand />
        <h1>Log in</h1>
        {state instanceof Error && <Notice tone="bad">{state.message}</Notice>}
        {issuer && (
          <>
            <Button kind="primary" onClick={() => attempt(startSignOn())}>Log in with single sign-on</Button>
            <p class="provider hint">at {new URL(issuer).host}</p>
          </>
        )}
        {usesToken ? <TextArea label="Token" hint="A JSON Web Token of your identity provider" {...bind("token")} /> : (
          <>
            <TextField label="User" autocomplete="username" required hint="The same user as for Kafka clients" {...bind("user")} />
            <TextField label="Password" type="password" autocomplete="current-password" required {...bind("password")} />
          </>
        )}
        <Button type="submit" kind={issuer ? undefined : "primary"}>Log in</Button>
        <Button kind="quiet" onClick={() => setUsesToken(!usesToken)}>{usesToken ? "Use a password" : "Use a token"}</Button>
        {onCancel && <Button kind="quiet" onClick={onCancel}>Continue without a login</Button>}
      </form>
    </main>
  );
}

function attempt(login: Promise<void>): void {
  loginState.value = "busy";
  login.then(() => loginState.value = "idle", (error: Error) => loginState.value = error);
}

/** Replaces all views for a user who has logged in, and has no permission. */
export function NoAccess({ user: { principal, groups } }: { readonly user: Me }) {
  const names = groups.map((group) => group.replace(/^Group:/, "")).join(", ") || "none";
  const request = `Please give me access to ${location.href}\nUser: ${principal}\nGroups: ${names}`;
  return (
    <Page title="You have no access yet">
      <div class="no-access card stack">
        <p>You are logged in, but no ACL allows you anything.</p>
        <p>
          Ask an administrator for ACLs for you or for one of your groups: "read" on a topic shows its records, and "describe" on the
          cluster shows the overview. They are added under Security. This page then continues by itself.
        </p>
        <div>
          <Button onClick={() => copy(request)}>Copy a request</Button>
        </div>
        <Facts facts={{ "You are": principal, "Your groups": names }} />
      </div>
    </Page>
  );
}
