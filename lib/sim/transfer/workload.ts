/**
 * A workload that copies a topic while it changes. From time to time the changes pause, and the tool must finish the copy. If it reports
 * success, the copy must equal the source. It may refuse only after a disruption, and must succeed once the target's topic is deleted.
 */
import { type ClientOptions, openAdmin } from "../../client/mod.ts";
import { type Client, runClient } from "../workloads/client.ts";
import { atLeastOne, knob, restartKnobs, restartsOf } from "../workloads/knobs.ts";
import type { Workload, WorkloadContext } from "../workloads/types.ts";
import { type Content, differenceOf, readContent, TOPIC, versionOf } from "./content.ts";
import { SideNode } from "./side_node.ts";
import { SourceChanges, unlessFailed } from "./source_changes.ts";
import { backupTool, mirrorTool, type Tool } from "./tools.ts";

const KIND = "transfer";
const RETRY_MS = 100;
const REQUEST_TIMEOUT_MS = 3_000;

/** The state that outlives the processes of the tool. */
interface Shared {
  readonly source: ClientOptions;
  readonly target: ClientOptions;
  changes: SourceChanges | null;
  /** Number of changes that the source may still get before the next comparison. */
  changesLeft: number;
  comparisonsLeft: number;
  /** Ids of the topics that had records in a complete copy. */
  readonly copied: Set<string>;
}

export const transfer: Workload = {
  kind: KIND,

  plan(draws) {
    const share = (chance: number, most: number) => draws.chance(chance) ? draws.between(0.02, most) : 0;
    const knobs = {
      ...restartKnobs(draws, 0.5),
      isMirror: draws.below(2),
      sideIsSource: draws.below(2),
      isCompacted: draws.chance(0.35) ? 1 : 0,
      changes: 3 + draws.below(15),
      pauseMs: draws.skewed(1, 300),
      rewindShare: share(0.7, 0.3),
      recreateShare: share(0.5, 0.15),
      deleteShare: share(0.6, 0.3),
      tombstoneShare: share(0.7, 0.4),
      tombstoneMs: atLeastOne(draws.skewed(1, 1_000)),
      segmentBytes: atLeastOne(draws.skewed(200, 2_000)),
      cleanupMs: atLeastOne(draws.skewed(50, 400)),
    };
    return { kind: KIND, clients: 3, operations: 2 + draws.below(4), knobs };
  },

  async run(context) {
    const sideIsSource = knob(context, "sideIsSource") === 1;
    const side = new SideNode(context, sideIsSource);
    const options = (isSide: boolean) => ({
      bootstrapServers: isSide ? side.address : context.bootstrap,
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
    });
    const shared: Shared = {
      source: options(sideIsSource),
      target: options(!sideIsSource),
      changes: null,
      changesLeft: knob(context, "changes"),
      comparisonsLeft: context.plan.operations,
      copied: new Set(),
    };
    await Promise.all([
      runClient(context, "transfer-changes", (client) => changeSource(client, shared, side)),
      runClient(context, "transfer-tool", (client) => copy(client, shared), restartsOf(context)),
    ]);
    side.remove();
  },

  finish: () => Promise.resolve(),

  oracles: [],
};

async function changeSource(client: Client, shared: Shared, side: SideNode): Promise<void> {
  const changes = shared.changes = new SourceChanges(client, shared.source, side);
  while (shared.comparisonsLeft > 0) {
    if (shared.changesLeft > 0) {
      await unlessFailed(changes.change());
      shared.changesLeft--;
    } else await unlessFailed(changes.createTopics());
    await client.sleep(shared.changesLeft > 0 ? client.draws.between(0, 2 * knob(client.context, "pauseMs")) : 3 * RETRY_MS);
  }
}

async function copy(client: Client, shared: Shared): Promise<void> {
  const { context, world, draws } = client;
  const tool = (knob(context, "isMirror") === 1 ? mirrorTool : backupTool)(client, shared.source, shared.target);
  while (shared.comparisonsLeft > 0) {
    const follows = draws.chance(0.7);
    while (shared.changesLeft > 0) {
      if (follows) await tool.follow();
      await client.sleep(draws.skewed(10, 1_000));
    }
    while (!await compare(client, shared, tool)) await client.sleep(RETRY_MS);
    const problem = await tool.check(shared.copied);
    if (problem !== null) world.fail(problem);
    shared.changesLeft = knob(context, "changes");
    shared.comparisonsLeft--;
  }
}

/** Finishes the copy, and compares it with the source. Returns false if this must be tried again. */
async function compare(client: Client, shared: Shared, tool: Tool): Promise<boolean> {
  const { context, world } = client;
  const read = (options: ClientOptions) => unlessFailed(readContent(client, options));
  const before = await read(shared.source);
  const result = before === null ? "failed" : await tool.complete();
  if (result === "failed") return false;
  if (result !== "complete") return await startOver(client, shared, result.refusal);
  // The target's retention gets its chance.
  await client.sleep(2 * knob(context, "cleanupMs"));
  const [copied, after] = [await read(shared.target), await read(shared.source)];
  // A request of a client that has given up may arrive late.
  if (copied === null || after === null || versionOf(after) !== versionOf(before!)) return false;
  const difference = differenceOf(after, copied, knob(context, "isCompacted") === 1);
  if (difference !== null) world.fail(difference);
  if (hasRecords(after)) shared.copied.add(after.topicId);
  context.count("compared");
  return true;
}

const hasRecords = ({ partitions }: Content): boolean => partitions.some(({ records }) => records.length > 0);

/** Checks that a refusal has a reason, and deletes the target's topic as the refusal advises. */
async function startOver({ io, world, context }: Client, shared: Shared, refusal: string): Promise<false> {
  const { disruptions } = shared.changes!;
  if (!mayRefuse(context, disruptions)) world.fail(`copy: refused without a reason: ${refusal}`);
  context.count("refused");
  await using admin = openAdmin(io, shared.target);
  const outcome = (await unlessFailed(admin.deleteTopics([TOPIC])))?.get(TOPIC);
  if (outcome?.ok) disruptions.clear();
  return false;
}

/** A mirror continues after deleted records. A restore cannot show that a later backup continues an earlier one. */
const mayRefuse = (context: WorkloadContext, disruptions: ReadonlySet<string>): boolean =>
  disruptions.has("replaced") || disruptions.has("deleted") && knob(context, "isMirror") === 0;
