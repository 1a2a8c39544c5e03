/**
 * Runs heartbeats of consumer groups for tests. Members behave like a client: they report the partitions that they own, and give up those
 * that a reply no longer contains with their next heartbeat.
 */
import type { Uuid } from "../../../../../lib/protocol/ids.ts";
import { decodeGroupRecord, encodeGroupRecord, GroupsMachine } from "../../../../../lib/state/groups/mod.ts";
import type {
  Command,
  ConsumerGroupSettings,
  ConsumerHeartbeatCommand,
  ConsumerHeartbeatReply,
  Effects,
  GroupRecord,
  Now,
  Reply,
  Topics,
} from "../../../../../lib/state/groups/mod.ts";
import { CONSUMER_GROUP_SETTINGS, SETTINGS } from "../scenario.ts";

/** Returns a valid UUID that starts with the name of the topic. */
export const topicId = (name: string) => name.padEnd(22, "A") as Uuid;

const nameOf = (topicId: Uuid) => topicId.replace(/A+$/, "");

type WithoutId<C> = C extends unknown ? Omit<C, "requestId"> : never;

export class ConsumerGroups {
  settings: ConsumerGroupSettings = CONSUMER_GROUP_SETTINGS;
  now: Now = { mono: 0, wall: 1_000_000 };
  /** All records that were written. */
  readonly log: GroupRecord[] = [];
  /** If set, appends fail with this error. */
  appendError: "NOT_ENOUGH_REPLICAS" | null = null;
  machine = this.#newMachine();
  readonly #topics = new Map<string, { topicId: Uuid; partitions: { length: number } }>();
  readonly #deleted = new Map<string, number>();
  #topicsVersion = 1;
  #requestId = 0;
  readonly #replies = new Map<number, Reply>();

  /** Creates a topic or adds partitions. 0 deletes it. A topic that is created again has another id. */
  topic(name: string, partitions: number): void {
    this.#topicsVersion++;
    const known = this.#topics.get(name);
    if (partitions === 0) {
      this.#topics.delete(name);
      this.#deleted.set(name, (this.#deleted.get(name) ?? 0) + 1);
    } else {
      const length = Math.max(partitions, known?.partitions.length ?? 0);
      this.#topics.set(name, { topicId: topicId(name + "B".repeat(this.#deleted.get(name) ?? 0)), partitions: { length } });
    }
  }

  /** Returns all partitions of all topics, for example `t0`. */
  allPartitions(): string[] {
    const all = [...this.#topics.values()].flatMap(({ topicId, partitions }) =>
      Array.from({ length: partitions.length }, (_, index) => `${nameOf(topicId)}${index}`)
    );
    return all.sort();
  }

  member(memberId: string, options: Partial<ConsumerHeartbeatCommand> = {}): TestMember {
    return new TestMember(this, { memberId, topicNames: ["t"], ...options });
  }

  request<R extends Reply>(command: WithoutId<Extract<Command, { requestId: number }>>): R {
    const requestId = ++this.#requestId;
    this.#perform(this.machine.step({ ...command, requestId } as Command, this.now));
    this.#perform(this.machine.tick(this.now));
    const reply = this.#replies.get(requestId);
    if (reply === undefined) throw new Error(`No reply to ${command.kind}`);
    return reply as R;
  }

  get clusterTopics(): Topics {
    const names = [...this.#topics.keys()].sort();
    return {
      version: this.#topicsVersion,
      byName: this.#topics,
      nameOf: (topicId) => names.find((name) => this.#topics.get(name)!.topicId === topicId) ?? null,
      matching: (regex) => regex === "(" ? null : names.filter((name) => new RegExp(`^(?:${regex})$`).test(name)),
    };
  }

  heartbeat(fields: Partial<ConsumerHeartbeatCommand>): ConsumerHeartbeatReply {
    return this.request({
      kind: "consumerHeartbeat",
      groupId: "g",
      memberId: "",
      memberEpoch: 0,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: -1,
      topicNames: null,
      topicRegex: null,
      assignor: null,
      owned: null,
      clientId: "client",
      clientHost: "/127.0.0.1",
      clusterTopics: this.clusterTopics,
      ...fields,
    } as ConsumerHeartbeatCommand);
  }

  advance(ms: number): void {
    const until = this.now.mono + ms;
    this.now = { mono: until, wall: this.now.wall + ms };
    this.#perform(this.machine.tick(this.now));
  }

  /** Starts a new coordinator that loads the records in their stored form. */
  restart(): void {
    this.machine = this.#newMachine();
    for (const record of this.log) {
      const { key, value } = encodeGroupRecord(record);
      this.machine.replay(decodeGroupRecord(key, value)!);
    }
    this.#perform(this.machine.loaded(this.now));
  }

  #newMachine(): GroupsMachine {
    return new GroupsMachine({ ...SETTINGS, consumerGroup: () => this.settings });
  }

  #perform(effects: Effects): void {
    for (const { requestId, reply } of effects.replies) this.#replies.set(requestId, reply);
    if (effects.append === null) return;
    if (this.appendError === null) this.log.push(...effects.append.records);
    this.#perform(this.machine.appended(effects.append.token, this.appendError, this.now));
  }
}

export class TestMember {
  readonly #groups: ConsumerGroups;
  readonly #options: Partial<ConsumerHeartbeatCommand>;
  readonly memberId: string;
  epoch = 0;
  /** Partitions that the member owns, for example `t0 t1`. */
  owned: readonly string[] = [];
  reply: ConsumerHeartbeatReply | null = null;
  /** Set after a lost reply or an error. The next request then contains all fields, as with real clients. */
  #hasLostReply = false;

  constructor(groups: ConsumerGroups, options: Partial<ConsumerHeartbeatCommand>) {
    this.#groups = groups;
    this.#options = options;
    this.memberId = options.memberId ?? "";
  }

  /** Sends a heartbeat, and applies the reply. Returns the error, or the owned partitions. */
  beat(changes: Partial<ConsumerHeartbeatCommand> = {}): string {
    Object.assign(this.#options, changes);
    const isJoining = this.epoch === 0;
    const subscription = { rebalanceTimeoutMs: 60_000, ...this.#options };
    const known = this.#hasLostReply ? subscription : { rebalanceTimeoutMs: -1 };
    const { groupId, memberId, instanceId } = this.#options;
    const owned = partitionList(this.owned);
    this.reply = this.#groups.heartbeat(
      isJoining ? { ...subscription, owned: [] } : {
        ...known,
        groupId: groupId ?? "g",
        memberId: memberId!,
        instanceId: instanceId ?? null,
        ...changes,
        memberEpoch: this.epoch,
        owned,
      },
    );
    const { error, memberEpoch, partitions } = this.reply;
    this.#hasLostReply = error !== "NONE";
    if (error !== "NONE") return error;
    this.epoch = memberEpoch;
    if (partitions !== null) {
      this.owned = partitions.flatMap(({ topicId, partitions }) => partitions.map((partition) => `${nameOf(topicId)}${partition}`));
    }
    return this.owned.join(" ");
  }

  /** Sends a heartbeat whose reply does not arrive. */
  loseReply(): void {
    const { epoch, owned } = this;
    this.beat();
    [this.epoch, this.owned, this.#hasLostReply] = [epoch, owned, true];
  }

  /** Gives up all partitions. The next heartbeat joins again. */
  reset(): void {
    this.epoch = 0;
    this.owned = [];
  }

  leave(memberEpoch = -1): string {
    const { memberId, instanceId } = this.#options;
    this.reply = this.#groups.heartbeat({ memberId: memberId!, instanceId: instanceId ?? null, memberEpoch });
    this.reset();
    return this.reply.error;
  }
}

function partitionList(owned: readonly string[]) {
  const byTopic = Map.groupBy(owned, (partition) => partition.replace(/\d+$/, ""));
  return [...byTopic].map(([name, partitions]) => ({
    topicId: topicId(name),
    partitions: partitions.map((partition) => Number(partition.slice(name.length))),
  }));
}
