/** Copies any Kafka cluster into Barnabas in rounds, with the same offsets (decision 66). */
import type { Cluster, TopicPartition } from "../../client/mod.ts";
import type { Io } from "../../io/mod.ts";
import { SCHEMAS_TOPIC } from "../../protocol/mod.ts";
import type { SchemaProblem } from "../../registry/review/mod.ts";
import { checkImports } from "../copy/access.ts";
import { activeGroups, commitOffsets, compareOffsets, groupIds, readGroups, withinRecords } from "../copy/groups.ts";
import { Notes, openSession, type Session, withNames } from "../copy/session.ts";
import { sumOf } from "../../base/mod.ts";
import { TransferFailed } from "../copy/types.ts";
import { Work } from "../copy/work.ts";
import { awaitedBy, type Cut, cutOf, hasAllEnds, type Positions } from "./cut.ts";
import { checkKeys, locate } from "./positions.ts";
import { copyRecords } from "./records.ts";
import { attempt, attemptEach, type Copy, type MirroredTopic, type Round, stop } from "./round.ts";
import { noteMissingRegistry, SchemaReport } from "./schemas.ts";
import { ShareGroupMirror } from "./share_groups.ts";
import { alignTopics, createMissing, readSettings } from "./topics.ts";

export interface MirrorOptions {
  /** Names of topics, or prefixes that end with `*`. Empty for all topics. */
  readonly topics: readonly string[];
  readonly excluded: readonly string[];
  /** Replication factor of new topics. Null for that of the source, as far as the target has enough brokers. */
  readonly replicationFactor: number | null;
}

/** The result of a round. */
export interface MirrorStatus {
  readonly topicCount: number;
  readonly partitionCount: number;
  /** Number of records that this round has copied. */
  readonly recordCount: number;
  /** Number of offsets that the source had at the start of the round, and that the target still lacks. */
  readonly lag: number;
  /** Whether the round has ended because its time was over. */
  readonly isCutShort: boolean;
  /** Whether the round has found nothing to copy and no problem. Stopped partitions do not count. */
  readonly isCaughtUp: boolean;
  /** Whether a group lacks offsets because it has members or holds records in the target. */
  readonly hasBlockedGroups: boolean;
  /** One sentence for each stopped partition. */
  readonly failures: readonly string[];
  readonly problems: readonly string[];
  /** One sentence for each range of offsets that the source has deleted before it was copied. Only the round that skips it can see it. */
  readonly gaps: readonly string[];
  /** The schemas and settings of the registry that would not work in the target, as of the last full round. */
  readonly schemas: readonly SchemaProblem[];
  readonly notes: readonly string[];
}

const UNREAD = {
  position: null,
  targetStart: 0,
  anchor: null,
  start: 0,
  stableEnd: 0,
  end: 0,
  needsKeyCheck: false,
  servedAt: 0,
  failure: null,
};

const matches = (pattern: string, name: string) => pattern.endsWith("*") ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
const lagOf = ({ start, end, position }: Copy) => Math.max(0, end - Math.max(start, position ?? 0));

/** Returns whether all partitions of the source are copied to their end, or have stopped. */
function isComplete({ copies, source }: MirroredTopic): boolean {
  const running = copies.filter(({ failure }) => failure === null);
  const lacksPartitions = copies.length < source.partitions.length && running.length === copies.length;
  return !lacksPartitions && running.every(({ position, end }) => position === end);
}

export class Mirror {
  readonly #io: Io;
  readonly #clusters: readonly [Cluster, Cluster];
  readonly #options: MirrorOptions;
  /** The copied topics that the target has, including those that the source has deleted. */
  readonly #known = new Map<string, MirroredTopic>();
  readonly #schemas = new SchemaReport();
  readonly #shareGroups = new ShareGroupMirror();
  #topics: readonly MirroredTopic[] = [];
  /** The oldest positions that wait for records. So positions advance even if the copy is always behind. */
  #waiting: Cut | null = null;

  constructor(io: Io, source: Cluster, target: Cluster, options: MirrorOptions) {
    this.#io = io;
    this.#clusters = [source, target];
    this.#options = options;
  }

  /** Checks the clusters and the options. Changes nothing. @throws {TransferFailed} @throws {KafkaError} */
  async check(): Promise<void> {
    const { source, target } = this.#newRound();
    await checkImports(target, "mirror");
    const topics = await source.admin.listTopics();
    // Cluster ids prove nothing, because many clusters have the id from the same example. Topic ids are random.
    const ids = new Set((await target.admin.listTopics()).map(({ topicId }) => topicId));
    const addresses = async ({ admin }: Session) => (await admin.describeCluster()).nodes.map(({ host, port }) => `${host}:${port}`);
    const own = await addresses(target);
    if (topics.some(({ topicId }) => ids.has(topicId)) || (await addresses(source)).some((address) => own.includes(address))) {
      throw new TransferFailed(
        "Cannot mirror: source and target are the same cluster, or advertise the same address. Check both addresses",
      );
    }
    const unmatched = this.#options.topics.filter((pattern) => !topics.some(({ name }) => matches(pattern, name)));
    if (unmatched.length > 0) {
      throw new TransferFailed(withNames("Cannot mirror topics that the source lacks, or hides from this user", unmatched));
    }
  }

  /** Copies new records for about `budgetMs`. @param isFull whether to copy topics, settings and group offsets too, and to check schemas. */
  async round(isFull: boolean, budgetMs: number): Promise<MirrorStatus> {
    const round = this.#newRound();
    let [isCaughtUp, isCutShort, hasBlockedGroups] = [false, false, false];
    await attempt(round, async () => {
      if (isFull) await this.#findTopics(round);
      const positions = isFull ? await attempt(round, () => this.#readPositions(round)) : null;
      const located = await locate(round, this.#topics);
      isCaughtUp = this.#topics.every(isComplete);
      if (isFull) await alignTopics(round, this.#topics);
      const ready = located.filter(({ topic }) => this.#known.get(topic)!.isReady);
      const until = this.#io.clock.mono() + budgetMs;
      // Schemas come first, so that consumers of the target can decode the records.
      await copyRecords(round, ready.filter(({ topic }) => topic === SCHEMAS_TOPIC), Infinity);
      await copyRecords(round, ready, until);
      isCutShort = this.#io.clock.mono() >= until && round.recordCount > 0;
      await checkKeys(round, this.#topics, new Set(ready));
      if (!isFull) return;
      await attempt(round, () => this.#schemas.update(round, this.#topics.find(({ source }) => source.name === SCHEMAS_TOPIC)));
      if (positions === null) return;
      const latest = cutOf(positions, located);
      const cut = this.#nextCut(round, latest, located);
      // A topic or a partition may have been created during this round.
      isCaughtUp &&= cut === latest || this.#topics.some(({ copies }) => copies.some(({ failure }) => failure !== null));
      if (cut !== null) hasBlockedGroups = await this.#copyOffsets(round, cut);
    });
    const copies = this.#topics.flatMap(({ copies }) => copies);
    return {
      topicCount: this.#topics.length,
      partitionCount: copies.length,
      recordCount: round.recordCount,
      lag: sumOf(copies, lagOf),
      isCutShort,
      hasBlockedGroups,
      isCaughtUp: isCaughtUp && round.problems.size === 0,
      failures: copies.flatMap(({ failure }) => failure ?? []),
      problems: [...round.problems],
      gaps: round.gaps,
      schemas: this.#schemas.problems,
      notes: round.notes.sentences,
    };
  }

  #newRound(): Round {
    const notes = new Notes();
    const sessionOf = (cluster: Cluster) =>
      openSession(this.#io, cluster, new Work({ signal: new AbortController().signal, onProgress() {} }), notes);
    const [source, target] = this.#clusters;
    return { source: sessionOf(source), target: sessionOf(target), problems: new Set(), gaps: [], notes, recordCount: 0 };
  }

  #isChosen(name: string): boolean {
    const { topics, excluded } = this.#options;
    return (topics.length === 0 || topics.some((one) => matches(one, name))) && !excluded.some((one) => matches(one, name));
  }

  async #findTopics(round: Round): Promise<void> {
    const { replicationFactor } = this.#options;
    const listed = await round.source.admin.listTopics();
    const wanted = listed.filter(({ name }) => this.#isChosen(name));
    const names = new Set(wanted.map(({ name }) => name));
    noteMissingRegistry(round, listed, names);
    const settings = await readSettings(round, round.source, [...names]);
    const targets = await createMissing(round, wanted, settings, replicationFactor);
    for (const [name, { target }] of this.#known) {
      if (targets.get(name)?.topicId !== target.topicId) this.#known.delete(name);
      else if (!names.has(name)) round.notes.add("The target keeps these topics, which the source no longer lists", [name]);
    }
    this.#topics = wanted.filter(({ name }) => targets.has(name) && settings.has(name)).map((source) => {
      const { name, topicId } = source;
      const target = targets.get(name)!;
      const known = this.#known.get(name) ?? { copies: [], isCopy: false, isReady: false, refused: new Set<string>() };
      const topic: MirroredTopic = { ...known, source, target, settings: settings.get(name)! };
      for (const copy of topic.copies) if (copy.topicId !== topicId) stop(copy, "the source's topic was deleted and created again");
      for (const { partition } of source.partitions.slice(topic.copies.length, target.partitions.length)) {
        topic.copies.push({ topic: name, topicId, partition, ...UNREAD });
      }
      this.#known.set(name, topic);
      return topic;
    });
  }

  /** Call this before the ends of the partitions are read. The results of all finished work are then below these ends. */
  async #readPositions(round: Round): Promise<Positions> {
    const { source } = round;
    const ids = await groupIds(source);
    const [groups, shareGroups] = [await readGroups(source, ids.consumer, false), await this.#shareGroups.read(round, ids.share)];
    return { groups, shareGroups, topics: (await source.admin.listTopics()).filter(({ name }) => this.#isChosen(name)) };
  }

  /** Returns the latest positions that the target may get, or null. */
  #nextCut({ notes }: Round, latest: Cut, located: readonly Copy[]): Cut | null {
    const awaited = (cut: Cut) => awaitedBy(cut, latest.topics, located);
    const waiting = this.#waiting;
    const ready = [latest, waiting].find((cut) => cut !== null && awaited(cut).length === 0) ?? null;
    if (ready !== null || waiting === null) this.#waiting = ready !== latest && hasAllEnds(latest) ? latest : null;
    const hasGroups = latest.groups.length + latest.shareGroups.length > 0;
    if (ready === null && hasGroups) {
      notes.add("The offsets of all groups wait until the target has the earlier records of", awaited(latest));
    }
    return ready;
  }

  /** Returns `hasBlockedGroups` of the status. */
  async #copyOffsets(round: Round, { groups, shareGroups, topics }: Cut): Promise<boolean> {
    const { target } = round;
    // Offsets name their topic. If the source has created it again before they were read, they belong to the new topic.
    const sourceIds = new Map(topics.map(({ name, topicId }) => [name, topicId]));
    const endOf = ({ topic, partition }: TopicPartition) => {
      const known = this.#known.get(topic);
      const copy = known?.isReady ? known.copies[partition] : undefined;
      return copy?.failure === null && copy.topicId === sourceIds.get(topic) ? copy.position ?? undefined : undefined;
    };
    const copied = new Map(topics.map(({ name: topic, topicId, partitions }) => {
      return [topic, { topicId, ends: partitions.map(({ partition }) => endOf({ topic, partition })) }];
    }));
    const active = await activeGroups(target);
    const blocked = [...await this.#shareGroups.copy(round, shareGroups, (topic) => copied.get(topic), active)];
    await attemptEach(round, withinRecords(groups, endOf), async (group) => {
      if (!active.has(group.groupId)) await commitOffsets(target, group);
      else if ((await compareOffsets(target, group)).missing.length > 0) blocked.push(group.groupId);
    });
    round.notes.add("Did not copy the offsets of groups with members in the target", blocked);
    return blocked.length > 0;
  }
}
