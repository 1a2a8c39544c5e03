/** Names the consumers that prevent a change of their group. */
import { Notice, plural } from "../ui/mod.ts";
import type { Member } from "./types.ts";
import { firstOf } from "./verdict.tsx";

export function StopFirst({ members }: { readonly members: readonly Member[] }) {
  if (members.length === 0) return null;
  const names = members.map(({ clientId, clientHost }) => `${clientId.slice(0, 100)} on ${clientHost.replace(/^\//, "")}`);
  return (
    <Notice tone="warning">
      <strong>Stop {plural(members.length, "consumer")} first:</strong>{" "}
      <bdi>{firstOf(names)}</bdi>. A running consumer would commit its own position again. Leave this dialog open: it updates when the
      consumers have left.
    </Notice>
  );
}
