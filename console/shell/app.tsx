/** The frame around all views: login, navigation and notices. */
import "./shell.css";
import { useEffect, useErrorBoundary, useLayoutEffect, useRef, useState } from "preact/hooks";
import { AREAS } from "../areas.ts";
import {
  ApiError,
  Empty,
  Failure,
  hasMajority,
  href,
  isLoginRejected,
  isReachable,
  Loading,
  loadMe,
  loadStatus,
  LossDialog,
  type Me,
  Notice,
  Page,
  refresh,
  route,
  Toasts,
  useData,
} from "../ui/mod.ts";
import { Jump } from "./jump.tsx";
import { Login, NoAccess } from "./login.tsx";
import { Outage } from "./outage.tsx";
import { loginState } from "./session.ts";
import { ANONYMOUS, Brand, Sidebar } from "./sidebar.tsx";

export function App() {
  const { data: user, error } = useData(loadMe, []);
  // If this request fails, the one above fails too, and its error is shown.
  useData(loadStatus, []);
  const [wantsLogin, setWantsLogin] = useState(false);
  const needsLogin = error instanceof ApiError && error.status === 401;
  const isInSession = !needsLogin && user?.hasSession === true;
  useEffect(() => void (isInSession && refresh()), [isLoginRejected.value]);
  const closeLogin = () => {
    setWantsLogin(false);
    if (loginState.value instanceof Error) loginState.value = "idle";
  };
  useEffect(() => void (isInSession && closeLogin()), [isInSession]);
  useEffect(() => void (isReachable.value && error && refresh()), [isReachable.value]);
  if (loginState.value === "returning") {
    return (
      <main class="centered">
        <Loading />
      </main>
    );
  }
  if (needsLogin || wantsLogin || loginState.value !== "idle") return <Login onCancel={needsLogin ? null : closeLogin} />;
  if (user === undefined) {
    return (
      <main class="centered">
        <Brand />
        {!hasMajority.value && <Outage />}
        {error ? <Failure error={error} /> : <Loading />}
      </main>
    );
  }
  // The key discards the data of the previous user.
  return <Shell key={user.principal} user={user} onLogin={() => setWantsLogin(true)} />;
}

function Shell({ user, onLogin }: { readonly user: Me; readonly onLogin: () => void }) {
  const [isJumping, setJumping] = useState(false);
  const main = useRef<HTMLElement>(null);
  useShortcuts(() => setJumping(true));
  const [segment = "", name] = route.value.path;
  useEffect(() => {
    scrollTo(0, 0);
    // The link that has opened this view may be gone.
    if (document.activeElement === document.body && main.current!.dataset.wasShown) main.current!.focus({ preventScroll: true });
    main.current!.dataset.wasShown = "true";
  }, [segment, name]);
  return (
    <div class="shell">
      <Sidebar user={user} onSkip={() => main.current!.focus()} onJump={() => setJumping(true)} onLogin={onLogin} />
      <main class="stack" ref={main} tabIndex={-1}>
        <Outage />
        {user.principal === ANONYMOUS && !user.isUnrestricted && (
          <Notice tone="accent">You see only what the ACLs allow without a login. Log in to see more.</Notice>
        )}
        {user.hasAnyPermission || user.principal === ANONYMOUS ? <View key={JSON.stringify([segment, name])} /> : <NoAccess user={user} />}
      </main>
      {isJumping && <Jump onClose={() => setJumping(false)} />}
      <LossDialog />
      <Toasts />
    </div>
  );
}

function View() {
  const [error, retry] = useErrorBoundary((error) => reportError(error));
  const [segment = "", ...path] = route.value.path;
  const area = AREAS.find((area) => area.segment === segment);
  // A user who may not see the start page gets the first other area.
  const instead = segment === "" && area?.isOffered?.() === false ? AREAS.find(({ isOffered }) => isOffered?.() ?? true) : undefined;
  useEffect(() => instead && location.replace(href([instead.segment])), [instead]);
  useEffect(() => void (error && retry()), [route.value]);
  if (instead) return null;
  if (area && !error) return <area.View path={path} />;
  return (
    <Page title={error ? "Error" : "Not found"}>
      {error
        ? <Empty title="Cannot show this page">{String(error)}. This is a bug in Barnabas: please report it.</Empty>
        : <Empty title="There is no such page">Choose a page in the navigation.</Empty>}
    </Page>
  );
}

/** Ctrl+K calls `jump`, and `/` focuses the search field of the view. */
function useShortcuts(jump: () => void): void {
  useLayoutEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      if (document.querySelector("dialog[open]") !== null) return;
      const isJump = event.key === "k" && (event.ctrlKey || event.metaKey);
      if (!isJump && (event.key !== "/" || (event.target as Element).matches("input, textarea, select"))) return;
      event.preventDefault();
      const search = isJump ? null : document.querySelector<HTMLElement>("main input[type=search]");
      if (search === null) jump();
      else search.focus();
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, []);
}
