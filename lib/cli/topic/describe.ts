/** `barnabas topic describe`: shows partitions, leaders, offsets and settings of topics. */
import type { AdminApi, ConfigEntry, TopicView } from "../../client/mod.ts";
import { isDefault, noEffectIn } from "../../config/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import { type ImpairedPartition, impairedPartitions, impairedTable, leaderText } from "../cluster/impaired.ts";
import type { Context } from "../framework/context.ts";
import { command } from "../framework/declare.ts";
import { explained } from "../framework/errors.ts";
import { CommandFailed } from "../framework/exit.ts";
import { errorJson, inOrder, valueOf } from "../framework/outcomes.ts";
import type { Output } from "../framework/output.ts";
import { endsOf } from "../partitions.ts";
import { partitionSizes, SIZE_COLUMNS, sizeCells, type Sizes, sizesOf } from "./sizes.ts";

export const describe = command({
  name: "describe",
  summary: "show partitions, leaders, offsets and settings of topics",
  connects: true,
  timeout: "5s",
  json:
    "an array of name, topicId, isInternal, sizeBytes (local), totalSizeBytes, partitions with their leaders, replicas, offsets and sizes, configs, and impaired (partitions that are offline or under-replicated)",
  flags: {},
  arguments: { names: { label: "TOPIC", help: "its name", many: true, completes: "topic" } },
  examples: [{ command: "barnabas topic describe orders", does: "partitions, leaders, offsets and changed settings" }],
  async run(context, { args }) {
    const { clients, out, io } = context;
    const admin = await clients.admin();
    const deadline = io.deadlines.in("topic describe", clients.timeoutMs);
    const found = inOrder(args.names, await admin.describeTopics(args.names));
    const described = await Promise.all(
      found.map(async ([name, outcome]) =>
        outcome.ok ? await details(context, admin, outcome.value, deadline) : { name, failed: outcome.error }
      ),
    );
    await out.result(
      described.map((one) => "failed" in one ? { name: one.name, ...errorJson(one.failed) } : one),
      () => described.flatMap((one) => "failed" in one ? [] : [text(out, one)]).join("\n"),
    );
    for (const one of described) if ("failed" in one) out.error(explained(one.failed));
    if (described.some((one) => "failed" in one)) throw new CommandFailed("");
  },
});

interface Described extends Sizes {
  readonly impaired: readonly ImpairedPartition[];
  readonly name: string;
  readonly topicId: string;
  readonly isInternal: boolean;
  readonly partitions: readonly (Sizes & {
    readonly partition: number;
    readonly leader: number;
    readonly leaderEpoch: number;
    readonly replicas: readonly number[];
    readonly isr: readonly number[];
    readonly start: number | null;
    readonly localStart: number | null;
    readonly end: number | null;
  })[];
  /** Settings that differ from their default. */
  readonly configs: readonly (Pick<ConfigEntry, "name" | "value" | "source"> & {
    /** Reason why the setting has no effect, or null if it has an effect. */
    readonly noEffect: string | null;
  })[];
}

async function details(context: Context, admin: AdminApi, view: TopicView, deadline: Deadline): Promise<Described> {
  const { out, clients } = context;
  const [impaired, ends, configs, sizes] = await Promise.all([
    impairedPartitions(clients, [view], deadline),
    endsOf(out, admin, view.partitions.map(({ partition }) => ({ topic: view.name, partition }))),
    admin.describeConfigs([{ type: "topic", name: view.name }]),
    partitionSizes(context, view.name),
  ]);
  return {
    name: view.name,
    topicId: view.topicId,
    isInternal: view.isInternal,
    ...sizes.ofTopic,
    impaired,
    partitions: view.partitions.map(({ partition, leader, leaderEpoch, replicas, isr }, row) => {
      const log = sizes.partitions[partition];
      return { partition, leader, leaderEpoch, replicas, isr, ...ends[row]!, localStart: log?.localStartOffset ?? null, ...sizesOf(log) };
    }),
    configs: configs.flatMap((outcome) => valueOf(outcome)).filter((entry) => !isDefault(entry))
      .map(({ name, value, source, documentation }) => ({ name, value, source, noEffect: noEffectIn(documentation) })),
  };
}

function text(out: Output, { name, topicId, isInternal, partitions, configs, impaired, ...sizes }: Described): string {
  const [localSize, totalSize] = sizeCells(sizes);
  const isTiered = partitions.some(({ start, localStart }) => start !== null && localStart !== null && localStart > start);
  const offline = new Set(impaired.filter(({ isOffline }) => isOffline).map(({ partition }) => partition));
  return [
    out.fields([
      ["Topic", `${name}${isInternal ? " (internal)" : ""}`],
      ["Topic id", topicId],
      ["Local size", localSize!],
      ["Total size", totalSize!],
      ["Configured", configs.map((config) => `${config.name}=${config.value ?? "(hidden)"}`).join(" ")],
    ]),
    ...configs.flatMap(({ name, noEffect }) => noEffect === null ? [] : [`${name} has no effect: ${noEffect}\n`]),
    out.table(
      [
        { title: "PARTITION", align: "right" },
        { title: "LEADER", align: "right" },
        { title: "EPOCH", align: "right" },
        { title: "REPLICAS" },
        { title: "IN SYNC" },
        { title: "START", align: "right" },
        { title: "END", align: "right" },
        { title: "RECORDS", align: "right" },
        ...isTiered ? [{ title: "LOCAL START", align: "right" } as const, ...SIZE_COLUMNS] : [],
      ],
      partitions.map(({ partition, leader, leaderEpoch, replicas, isr, start, end, ...log }) => [
        partition,
        leaderText({ leader, isOffline: offline.has(partition) }),
        leaderEpoch,
        replicas.join(","),
        isr.join(","),
        start,
        end,
        start === null || end === null ? null : end - start,
        ...isTiered ? [log.localStart, ...sizeCells(log)] : [],
      ]),
    ),
    ...(impaired.length === 0
      ? []
      : [offline.size > 0 ? "\nOffline or not fully replicated:\n" : "\nNot fully replicated:\n", impairedTable(out, impaired)]),
  ].join("");
}
