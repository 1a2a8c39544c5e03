import { expect, test } from "bun:test";
import fc from "fast-check";
import { nextVoterChange, type QuorumNode, type QuorumView } from "../../../lib/controller/quorum/voter_plan.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";

const DEAD_MS = 300_000;

/**
 * Builds nodes with the ids 1, 2, … from one word each. `v`: voter, `o`: observer, `L`: leaving, `-`: down for a moment, `x`: dead, `n`:
 * live for a moment, `f`: fenced. A rack follows after `@`.
 */
const nodesOf = (text: string): QuorumNode[] =>
  text.split(" ").map((word, at) => {
    const [flags, rack = null] = word.split("@") as [string, string?];
    return {
      id: nodeId(at + 1),
      isVoter: flags.includes("v"),
      isLeaving: flags.includes("L"),
      rack,
      isLive: !/[-x]/.test(flags),
      unchangedMs: /[-n]/.test(flags) ? 100 : DEAD_MS,
      isServing: !flags.includes("f"),
    };
  });

/** Makes all changes, and returns them as "+4 -1", with the final nodes. Node 1 leads while it votes. */
function settle(first: readonly QuorumNode[], size: QuorumView["size"] = "auto", founders = 1) {
  let nodes = first;
  const steps: string[] = [];
  for (;;) {
    const leader = nodes.find(({ isVoter, isLive }) => isVoter && isLive)!.id;
    const founderIds = Array.from({ length: founders }, (_, at) => nodeId(at + 1));
    const change = nextVoterChange({ leader, nodes, founders: founderIds, size, deadAfterMs: DEAD_MS });
    if (change === null) return { steps: steps.join(" "), nodes };
    const node = nodes[change.id - 1]!;
    expect(node.isVoter).toBe(!change.isVoter);
    if (change.isVoter) expect(node).toMatchObject({ isLive: true, isLeaving: false, isServing: true });
    nodes = nodes.with(change.id - 1, { ...node, isVoter: change.isVoter });
    expect(hasLiveMajority(nodes)).toBe(true);
    expect(steps.push(`${change.isVoter ? "+" : "-"}${change.id}`)).toBeLessThan(30);
  }
}

const hasLiveMajority = (nodes: readonly QuorumNode[]): boolean =>
  2 * nodes.filter(({ isVoter, isLive }) => isVoter && isLive).length > nodes.filter(({ isVoter }) => isVoter).length;

test.each<[string, string, string, QuorumView["size"]?, number?]>([
  ["keeps one voter of two nodes", "v o", ""],
  ["adds voters in pairs", "v o o", "+2 +3"],
  ["waits until both nodes of a pair are ready", "v o on of o-", ""],
  ["keeps three voters of four nodes", "v v v o", ""],
  ["has five voters from five nodes on", "v v v o o o o", "+4 +5"],
  ["follows the setting upward", "v v v o o o o", "+4 +5 +6 +7", 7],
  ["follows the setting downward, and keeps the leader", "v v- v v v", "-2 -5", 3],
  ["keeps an even number of founders", "v v v v", "", "auto", 4],
  ["gives two founders their votes back after a rescue", "v o", "+2", "auto", 2],
  ["keeps a dead voter without a replacement", "v v vx", ""],
  ["keeps a voter during a short outage", "v v v- o", ""],
  ["removes a dead voter before it adds the replacement", "v v vx o", "-3 +4"],
  ["adds the replacement of a leaving voter first", "vL v v o", "+4 -1"],
  ["waits for a replacement that is catching up", "vL v v on", ""],
  ["does not stay at two voters", "v v vL", "-3 -2"],
  ["does not stay at two voters if the third node is dead", "v v ox", "-2"],
  ["replaces the only voter", "vL o", "+2 -1"],
  ["keeps the only node", "vL", ""],
  ["replaces all voters", "vL vL vL o o o", "+4 -3 +5 -2 +6 -1"],
  ["removes a voter that is down before a live one that leaves", "v vL v-", "-3 -2"],
  ["prefers other racks", "v@a o@a o@b o@b o@c", "+3 +5", 3],
  ["moves a vote to a new rack", "v@a v@a v@b o@c", "+4 -2"],
  ["moves no vote between two racks", "v@a v@a v@b o@b", ""],
  ["moves no vote to a node without a rack", "v@a v@a v@a o", ""],
  ["leaves manual voters alone", "v v vx v o o", "", "manual"],
  ["replaces a manual voter that leaves", "v v vL o", "+4 -3", "manual"],
])("nextVoterChange() %s", (...[_, nodes, steps, size, founders]) => {
  expect(settle(nodesOf(nodes), size, founders).steps).toBe(steps);
});

test("nextVoterChange() comes to rest, keeps a live majority, and ends with an odd number of voters if all nodes are ready", () => {
  const word = (states: readonly string[]) =>
    fc.tuple(fc.constantFrom("v", "o"), fc.constantFrom("", "", "L"), fc.constantFrom(...states), fc.constantFrom("", "@a", "@b", "@c"))
      .map((parts) => parts.join(""));
  const words = fc.oneof(...[[""], ["", "", "-", "x", "n", "f"]].map((states) => fc.array(word(states), { minLength: 1, maxLength: 9 })));
  const sizes = fc.constantFrom<QuorumView["size"]>("auto", "manual", 1, 3, 5, 7);
  fc.assert(
    fc.property(words, sizes, (texts, size) => {
      const first = nodesOf(texts.join(" "));
      fc.pre(hasLiveMajority(first));
      const { nodes } = settle(first, size, 0);
      const staying = nodes.filter(({ isLeaving }) => !isLeaving).length;
      if (/[-xnf]/.test(texts.join()) || staying === 0) return;
      const voters = nodes.filter(({ isVoter }) => isVoter);
      expect(voters.filter(({ isLeaving }) => isLeaving)).toEqual([]);
      if (size !== "manual") expect(voters.length).toBe(Math.min(size === "auto" ? 5 : size, staying - 1 + staying % 2));
    }),
    { numRuns: 1_000 },
  );
});
