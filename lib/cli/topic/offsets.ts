/** `barnabas topic offsets`: shows the first and the next offset of partitions, and the offset for a given time. */
import { command } from "../framework/declare.ts";
import { chosenPartitions, endsOf, offsetsAt } from "../partitions.ts";
import { OFFSET_SPEC_FORM, parseOffsetSpec } from "../framework/values.ts";

export const offsets = command({
  name: "offsets",
  summary: "show the first and next offset of partitions, and offsets by time",
  connects: true,
  timeout: "5s",
  json: "an array of topic, partition, start, end, and at with --at",
  flags: { "at": { type: "string", value: "PLACE", help: `also show the offset of this position: ${OFFSET_SPEC_FORM}` } },
  arguments: { topics: { label: "TOPIC[:PARTITIONS]", help: "for example orders or orders:0,3-5", many: true, completes: "topic" } },
  examples: [
    { command: "barnabas topic offsets orders", does: "first and next offset of each partition" },
    { command: "barnabas topic offsets orders:0 --at 1h", does: "the first offset of the last hour" },
  ],
  async run(context, { flags, args }) {
    const { clients, out, io } = context;
    const spec = flags.at === null ? null : parseOffsetSpec("--at", flags.at, io.clock.wall());
    const admin = await clients.admin();
    const partitions = await chosenPartitions(admin, "TOPIC", args.topics);
    const ends = await endsOf(out, admin, partitions);
    const withLeader = partitions.filter((_, row) => ends[row]!.end !== null);
    const found = spec === null ? null : await offsetsAt(context, admin, withLeader, spec);
    const at = found && new Map(withLeader.map((one, row) => [one, found[row]!]));
    const rows = partitions.map((one, row) => ({ ...one, ...ends[row]!, ...(at === null ? {} : { at: at.get(one) ?? null }) }));
    await out.result(rows, () =>
      out.table(
        [
          { title: "TOPIC" },
          { title: "PARTITION", align: "right" },
          { title: "START", align: "right" },
          { title: "END", align: "right" },
          { title: "RECORDS", align: "right" },
          ...(at === null ? [] : [{ title: "AT", align: "right" } as const]),
        ],
        rows.map(({ topic, partition, start, end, at }) => [
          topic,
          partition,
          start,
          end,
          start === null || end === null ? null : end - start,
          ...(at === undefined ? [] : [at]),
        ]),
      ));
  },
});
