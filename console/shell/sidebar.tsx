/** The navigation, the preferences and the user. */
import { useState } from "preact/hooks";
import { AREAS } from "../areas.ts";
import { api, apiUrl, Badge, Button, ClusterLabel, href, type Me, Name, refresh, route, Select, theme, toast, zone } from "../ui/mod.ts";

export const ANONYMOUS = "User:ANONYMOUS";

export const Brand = () => (
  <span class="brand">
    <svg viewBox="0 0 16 16" width="20" height="20" aria-hidden="true">
      <rect width="16" height="16" rx="4" fill="var(--cluster)" />
      <path d="M4 5h6M4 8h8M4 11h5" stroke="#fff" stroke-width="1.6" stroke-linecap="round" />
    </svg>
    <span class="product">Barnabas</span>
    <ClusterLabel />
  </span>
);

interface SidebarProps {
  readonly user: Me;
  readonly onSkip: () => void;
  readonly onJump: () => void;
  readonly onLogin: () => void;
}

export function Sidebar({ user, onSkip, onJump, onLogin }: SidebarProps) {
  const [showsOptions, setShowsOptions] = useState(false);
  const [current = ""] = route.value.path;
  const logOut = () => api("DELETE", ["session"]).then(refresh, (error: Error) => toast(`Cannot log out: ${error.message}`, "bad"));
  return (
    <header class="sidebar">
      <button type="button" class="button skip" onClick={onSkip}>Skip to content</button>
      <Brand />
      <button type="button" class="button jump" aria-keyshortcuts="Control+K Meta+K" onClick={onJump}>
        Go to… <kbd aria-hidden="true">{navigator.userAgent.includes("Mac") ? "⌘ K" : "Ctrl K"}</kbd>
      </button>
      <button type="button" class="button options" aria-expanded={showsOptions} onClick={() => setShowsOptions(!showsOptions)}>
        Options
      </button>
      <nav aria-label="Main">
        {AREAS.filter(({ isOffered }) => isOffered?.() ?? true).map(({ segment, label }) => (
          <a key={segment} href={href([segment])} aria-current={segment === current ? "page" : undefined}>{label}</a>
        ))}
      </nav>
      <div class="foot">
        {user.isReadOnly && <Badge tone="warning">Read-only</Badge>}
        <Select
          label="Theme"
          value={theme.value}
          onChange={(value) => theme.value = value}
          options={[["system", "System"], ["light", "Light"], ["dark", "Dark"]]}
        />
        <Select
          label="Time zone"
          value={zone.value}
          onChange={(value) => zone.value = value}
          options={[["local", "Local"], ["utc", "UTC"]]}
        />
        <a href={apiUrl(["docs"])}>HTTP API</a>
        {user.acceptsLogin && (
          <div class="user">
            <Name>{user.principal === ANONYMOUS ? "Anonymous" : user.principal.replace(/^User:/, "")}</Name>
            {user.hasSession && <Button onClick={logOut}>Log out</Button>}
            {user.principal === ANONYMOUS && <Button onClick={onLogin}>Log in</Button>}
          </div>
        )}
      </div>
    </header>
  );
}
