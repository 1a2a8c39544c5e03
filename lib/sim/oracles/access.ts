/** Checks logins and authorized requests against the changes of users and ACLs. */
import type { AccessChanged, AccessTried, Oracle } from "../history.ts";

/**
 * A node grants access only with a password or an ACL that was valid at some time since the latest change that this node has confirmed.
 * Other nodes may learn of a change later. At the end of the run, all nodes follow all changes, and refuse nothing that is valid.
 */
export const accessDecisions: Oracle = (history) => {
  const changes = Map.groupBy(history.filter((event) => event.kind === "accessChanged"), ({ subject }) => subject);
  return history.filter((event) => event.kind === "accessTried").flatMap((tried) => {
    const { subject, value, node, isAllowed, isFinal, completedAt } = tried;
    const possible = possibleValues(changes.get(subject) ?? [], tried);
    const isRight = isAllowed ? possible.includes(value) : !isFinal || possible.some((other) => other !== value);
    if (isRight) return [];
    const expected = [...new Set(possible)].map((other) => other ?? "none").join(" or ");
    return [
      `${node} ${isAllowed ? "accepted" : "refused"} "${value}" as ${subject} at ${Math.round(completedAt)} ms, but it was ${expected}`,
    ];
  });
};

/** @param changes in the order of their completion. */
function possibleValues(changes: readonly AccessChanged[], tried: AccessTried): readonly (string | null)[] {
  const known = changes.findLast(({ outcome, node, completedAt }) =>
    outcome === "ok" && completedAt <= tried.invokedAt && (tried.isFinal || node === tried.node)
  );
  // A change with an unknown outcome may take effect at any later time.
  const others = changes.filter(({ outcome, invokedAt, completedAt }) =>
    invokedAt < tried.completedAt && (outcome === "unknown" || completedAt > (known?.invokedAt ?? -Infinity))
  );
  return [known?.value ?? null, ...others.map(({ value }) => value)];
}
