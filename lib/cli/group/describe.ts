/** `barnabas group describe`: members, their partitions, and the lag of a group. */
import type { AdminApi, GroupDescription } from "../../client/mod.ts";
import { lagOf, totalLag } from "../../protocol/mod.ts";
import { command } from "../framework/declare.ts";
import { explained } from "../framework/errors.ts";
import { CommandFailed } from "../framework/exit.ts";
import { errorJson, inOrder } from "../framework/outcomes.ts";
import type { Output } from "../framework/output.ts";
import { endsOf } from "../partitions.ts";
import { byPartition } from "./offsets.ts";

export const describe = command({
  name: "describe",
  summary: "show members, offsets and lag of groups",
  details: "For a share group, START is the offset before which all records are finished, and LAG counts the unfinished records.",
  connects: true,
  timeout: "5s",
  json: "an array of groupId, state, protocolType, protocol, coordinator, members, offsets (with end and lag), lag (null if unknown)",
  flags: {},
  arguments: { ids: { label: "GROUP", help: "group id", many: true, completes: "group" } },
  examples: [{ command: "barnabas group describe billing", does: "members, assigned partitions and lag" }],
  async run({ clients, out }, { args }) {
    const admin = await clients.admin();
    const found = inOrder(args.ids, await admin.describeGroups(args.ids));
    const described = await Promise.all(
      found.map(async ([groupId, outcome]) =>
        !outcome.ok
          ? { groupId, failed: outcome.error }
          : await (outcome.value.protocolType === "share" ? withShareOffsets : withOffsets)(out, admin, outcome.value)
      ),
    );
    await out.result(
      described.map((one) => "failed" in one ? { groupId: one.groupId, ...errorJson(one.failed) } : one),
      () => described.flatMap((one) => "failed" in one ? [] : [text(out, one)]).join("\n"),
    );
    for (const one of described) if ("failed" in one) out.error(explained(one.failed));
    if (described.some((one) => "failed" in one)) throw new CommandFailed("");
  },
});

interface OffsetRow {
  readonly topic: string;
  readonly partition: number;
  /** Committed offset, or null if there is none. For a share group, its start offset. */
  readonly committed: number | null;
  readonly end: number | null;
  readonly lag: number | null;
  readonly memberId: string | null;
}

interface Described extends GroupDescription {
  readonly offsets: readonly OffsetRow[];
  /** Total lag of the partitions with a committed offset. Null if there are none, or if one of their ends is unknown. */
  readonly lag: number | null;
}

async function withOffsets(out: Output, admin: AdminApi, group: GroupDescription): Promise<Described> {
  const rows = new Map<string, { topic: string; partition: number; committed: number | null; memberId: string | null }>();
  const key = (topic: string, partition: number) => `${topic}/${partition}`;
  for (const { topic, partition, offset } of await admin.listGroupOffsets(group.groupId)) {
    rows.set(key(topic, partition), { topic, partition, committed: offset, memberId: null });
  }
  for (const { memberId, assignment } of group.members) {
    for (const { topic, partition } of assignment) {
      const known = rows.get(key(topic, partition));
      rows.set(key(topic, partition), { topic, partition, committed: known?.committed ?? null, memberId });
    }
  }
  const sorted = [...rows.values()].sort(byPartition);
  const ends = await endsOf(out, admin, sorted);
  const offsets = sorted.map(({ memberId, ...row }, at) => {
    const { end } = ends[at]!;
    // Without a committed offset, the position depends on the consumer's `auto.offset.reset`.
    return { ...row, end, lag: row.committed === null ? null : lagOf(row.committed, end), memberId };
  });
  return { ...group, offsets, lag: totalLag(offsets.filter(({ committed }) => committed !== null)) };
}

async function withShareOffsets(out: Output, admin: AdminApi, group: GroupDescription): Promise<Described> {
  const rows = (await admin.listShareGroupOffsets(group.groupId)).toSorted(byPartition);
  const ends = await endsOf(out, admin, rows);
  const offsets = rows.map(({ offset, lag, ...partition }, at) => ({
    ...partition,
    committed: offset,
    end: ends[at]!.end,
    lag,
    memberId: null,
  }));
  return { ...group, offsets, lag: totalLag(offsets) };
}

function text(out: Output, { groupId, state, protocolType, protocol, coordinator, members, offsets, lag }: Described): string {
  const client = new Map(members.map(({ memberId, clientId, clientHost }) => [memberId, `${clientId}@${clientHost.replace(/^\//, "")}`]));
  const isShare = protocolType === "share";
  const whyUnknown = offsets.every(({ committed }) => committed === null)
    ? "the group has committed no offset"
    : 'the end of a partition is not available, see "barnabas cluster info"';
  return [
    out.fields([
      [isShare ? "Share group" : "Group", groupId],
      ["State", state],
      ["Assignor", protocol],
      ["Coordinator", coordinator],
      ["Members", members.length],
      ["Lag", lag ?? `unknown: ${whyUnknown}`],
    ]),
    out.table(
      [{ title: "MEMBER" }, { title: "INSTANCE" }, { title: "CLIENT" }, { title: "PARTITIONS", align: "right" }],
      members.map(({ memberId, groupInstanceId, assignment }) => [
        memberId,
        groupInstanceId,
        client.get(memberId) ?? null,
        assignment.length,
      ]),
    ),
    out.table(
      [
        { title: "TOPIC" },
        { title: "PARTITION", align: "right" },
        { title: isShare ? "START" : "COMMITTED", align: "right" },
        { title: "END", align: "right" },
        { title: "LAG", align: "right" },
        ...isShare ? [] : [{ title: "CLIENT" }],
      ],
      offsets.map((
        { topic, partition, committed, end, lag, memberId },
      ) => [topic, partition, committed, end, lag, ...isShare ? [] : [memberId && (client.get(memberId) ?? null)]]),
    ),
  ].filter((part) => part !== "").join("\n");
}
