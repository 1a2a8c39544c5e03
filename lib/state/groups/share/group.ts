/** A share group: its members, and its position in each partition. */
import type { Uuid } from "../../../protocol/ids.ts";
import type { Topics } from "../consumer/types.ts";
import { type Expiry, expiry } from "../expiry_queue.ts";
import { ENTRY_BYTES } from "../member_bytes.ts";
import type {
  DescribedShareGroup,
  ShareAssignment,
  SharedTopic,
  ShareGroupRecord,
  ShareProgress,
  StoredPosition,
  StoredShareMember,
} from "./types.ts";

/** Each member gets at least this many partitions of a topic. Any member can then take any job, and none waits for a failed member. */
const PARTITIONS_MIN = 32;

export interface ShareTimerTarget {
  readonly kind: "shareSession";
  readonly group: ShareGroup;
  readonly memberId: string;
}

export interface ShareMember {
  readonly memberId: string;
  stored: StoredShareMember;
  /** Null until the first heartbeat at this coordinator. */
  epoch: number | null;
  /** Identifies the assignment that the member has received. */
  assigned: string | null;
  readonly session: Expiry<ShareTimerTarget>;
}

/** Consecutive partitions of a topic. The first partition follows the last one. */
interface PartitionRun {
  readonly topicId: Uuid;
  readonly first: number;
  readonly count: number;
  readonly total: number;
}

type GroupValue = Extract<ShareGroupRecord, { kind: "shareGroup" }>;
type PositionRecord = Extract<ShareGroupRecord, { kind: "sharePosition" }>;

const GROUP_KEY = "";
const positionKey = (topicId: Uuid, partition: number): string => `${topicId}/${partition}`;
const keyOf = (record: GroupValue | PositionRecord) =>
  record.kind === "shareGroup" ? GROUP_KEY : positionKey(record.topicId, record.partition);

export const shareMemberBytes = (memberId: string, { clientId, rackId, topicNames }: StoredShareMember): number =>
  topicNames.reduce((sum, { length }) => sum + ENTRY_BYTES + length, memberId.length + clientId.length + (rackId?.length ?? 0));

export class ShareGroup {
  /** Grows when a member or an assignment changes. */
  epoch = 0;
  /** Memory of what the members have sent. */
  bytes = 0;
  readonly members = new Map<string, ShareMember>();
  /** The records of the group and of its positions, by key. Members change at once, and are not here. */
  readonly #durable = new Map<string, GroupValue | PositionRecord>();
  /** The latest record of each key that is being written. Decisions use it, and reads do not. */
  readonly #pending = new Map<string, GroupValue | PositionRecord>();
  /** The place of each member among the subscribers of a topic. Filled on demand. */
  readonly #subscribers = new Map<string, ReadonlyMap<ShareMember, number>>();

  constructor(readonly groupId: string) {}

  get state(): "Empty" | "Stable" {
    return this.members.size === 0 ? "Empty" : "Stable";
  }

  /** The topics that the group has begun to read. Null if the group does not exist once all pending records are written. */
  get topics(): readonly SharedTopic[] | null {
    return (this.#latest(GROUP_KEY) as GroupValue | undefined)?.value?.topics ?? null;
  }

  /** Whether the creation of the group is durable, and its deletion is not. */
  get isDurable(): boolean {
    return this.#durable.has(GROUP_KEY);
  }

  get isUnused(): boolean {
    return this.#durable.size + this.#pending.size + this.members.size === 0;
  }

  position(topicId: Uuid, partition: number): StoredPosition | null {
    return (this.#latest(positionKey(topicId, partition)) as PositionRecord | undefined)?.value ?? null;
  }

  /** Returns the tombstones of the positions in some topics, including those that are being written. */
  tombstones(isDeleted: (topicId: Uuid) => boolean): ShareGroupRecord[] {
    return [...new Map([...this.#durable, ...this.#pending]).values()].flatMap((record) =>
      record.kind === "sharePosition" && isDeleted(record.topicId) ? [{ ...record, value: null, fences: record.value?.writer }] : []
    );
  }

  appending(record: ShareGroupRecord): void {
    if (record.kind !== "shareMember") this.#pending.set(keyOf(record), record);
  }

  /** Call this for each record that was loaded from the log, and when the append of a record has ended. */
  appended(record: ShareGroupRecord, isDurable: boolean): void {
    if (record.kind === "shareMember") return;
    const key = keyOf(record);
    if (this.#pending.get(key) === record) this.#pending.delete(key);
    if (!isDurable) return;
    if (record.value === null) this.#durable.delete(key);
    else this.#durable.set(key, record);
  }

  /** Adds, changes or removes a member. */
  setMember(memberId: string, stored: StoredShareMember | null): void {
    const known = this.members.get(memberId);
    if (known !== undefined) this.bytes -= shareMemberBytes(memberId, known.stored);
    this.#subscribers.clear();
    if (stored === null) return void this.members.delete(memberId);
    this.bytes += shareMemberBytes(memberId, stored);
    this.epoch = Math.max(this.epoch, stored.groupEpoch);
    if (known !== undefined) return void (known.stored = stored);
    const session = expiry<ShareTimerTarget>({ kind: "shareSession", group: this, memberId });
    this.members.set(memberId, { memberId, stored, epoch: null, assigned: null, session });
  }

  /** Returns the partitions of a member. The members of a topic with many partitions divide them, so that each has two members or more. */
  runsOf(member: ShareMember, { byName }: Topics): readonly PartitionRun[] {
    return member.stored.topicNames.flatMap((name) => {
      const topic = byName.get(name);
      if (topic === undefined) return [];
      const { topicId, partitions: { length: total } } = topic;
      if (total <= PARTITIONS_MIN) return [{ topicId, first: 0, count: total, total }];
      const places = this.subscribersOf(name);
      const count = Math.min(total, Math.max(PARTITIONS_MIN, 2 * Math.ceil(total / places.size)));
      return [{ topicId, first: count === total ? 0 : Math.floor(places.get(member)! * total / places.size), count, total }];
    });
  }

  describe(topics: Topics): DescribedShareGroup {
    const members = Array.from(this.members.values(), (member) => ({
      ...member.stored,
      memberId: member.memberId,
      epoch: member.epoch ?? member.stored.groupEpoch,
      assignment: assignmentOf(this.runsOf(member, topics)),
    }));
    return { groupId: this.groupId, state: this.state, epoch: this.epoch, members };
  }

  progress(): ShareProgress {
    return {
      topics: (this.#durable.get(GROUP_KEY) as GroupValue | undefined)?.value?.topics ?? [],
      windowOf: (topicId, partition) =>
        (this.#durable.get(positionKey(topicId, partition)) as PositionRecord | undefined)?.value?.window ?? null,
    };
  }

  #latest(key: string): GroupValue | PositionRecord | undefined {
    return this.#pending.get(key) ?? this.#durable.get(key);
  }

  subscribersOf(topic: string): ReadonlyMap<ShareMember, number> {
    if (!this.#subscribers.has(topic)) {
      const members = [...this.members.values()].filter(({ stored }) => stored.topicNames.includes(topic));
      this.#subscribers.set(topic, new Map(members.map((member, at) => [member, at])));
    }
    return this.#subscribers.get(topic)!;
  }
}

export const assignmentOf = (runs: readonly PartitionRun[]): ShareAssignment =>
  runs.map(({ topicId, first, count, total }) => ({
    topicId,
    partitions: Array.from({ length: count }, (_, at) => (first + at) % total).sort((a, b) => a - b),
  }));
