/**
 * Sends dead letters back to their partitions, or discards them. The group reads its own dead-letter topic for this, and accepts a letter
 * only after its copy is durable. A failure in between repeats the copy.
 */
import type { QueueServices } from "../services.ts";
import type { PartitionId } from "../types.ts";
import { type Call, writeBatch } from "../../broker/mod.ts";
import { encodeBatch, kafkaError } from "../../protocol/mod.ts";
import type { TopicImage } from "../../state/mod.ts";
import type { QueueState } from "../lag.ts";
import { BUCKET_WAIT_MS } from "../../search/http/mod.ts";
import { type PeekedRecord, sizeOf } from "../../search/records/mod.ts";
import { Refused } from "../../http/api/mod.ts";
import { factsOf, type Origin, Originals } from "./dead_letters.ts";
import { Member, partitionsOf, RECORD_BYTES, type Taken } from "./member.ts";
import { queueNamed } from "./queue.ts";

/** Time after which a request that has made progress ends, so that it delays no stop. */
const REQUEST_MS = 2_000;
const LETTERS_PER_ROUND = 500;
/** A redrive ends after this many failures. Their letters stay locked until then, so that it gets to those behind them. */
const FAILURES_MAX = 1_000;
/** Errors that may concern only some records of a batch. */
const RECORD_ERRORS = ["MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE", "INVALID_RECORD", "CORRUPT_MESSAGE"];

interface Copy {
  readonly letter: Taken;
  readonly origin: Origin;
  readonly record: PeekedRecord;
}

export class Redrive {
  /** Number of letters that were sent back or discarded. */
  finished = 0;
  /** Number of letters of other groups. */
  skipped = 0;
  readonly failures = new Map<string, { readonly partition: number; readonly offset: number; readonly problem: string }>();
  readonly #services: QueueServices;
  readonly #queue: QueueState;
  readonly #call: Call;
  readonly #member: Member;
  readonly #discards: boolean;

  constructor(services: QueueServices, queue: QueueState, call: Call, action: "redrive" | "discard") {
    this.#services = services;
    this.#queue = queue;
    this.#call = call;
    this.#member = new Member(services, queue.groupId, call);
    this.#discards = action === "discard";
  }

  /**
   * Returns false if the time is over, and letters may be left.
   * @param ends for each partition, the offset at which to stop. Jobs that die again get later offsets.
   */
  async run(topic: TopicImage, ends: readonly number[]): Promise<boolean> {
    const { clock } = this.#services.io;
    const stopAt = clock.mono() + Math.min(REQUEST_MS, (this.#call.deadline.at - clock.mono()) / 2);
    try {
      for (const id of partitionsOf(topic).filter(({ partition }) => ends[partition]! > 0)) {
        while (this.failures.size < FAILURES_MAX && await this.#round(id, ends[id.partition]!)) {
          if (this.finished + this.skipped > 0 && clock.mono() >= stopAt) return false;
        }
      }
      return true;
    } finally {
      await this.#member.releaseAll();
    }
  }

  /** Handles the next letters of a partition. Returns false if there were none before `end`. */
  async #round(id: PartitionId, end: number): Promise<boolean> {
    const hasLetters = await this.#take(id, end, 0);
    if (hasLetters !== null || this.#services.controller.image.topicById(id.topicId)?.tiers === undefined) return hasLetters ?? false;
    // Letters that have left the disks arrive only after a download.
    const { deadLetters } = await queueNamed(this.#services, this.#queue.groupId, this.#call);
    const backlog = deadLetters.find(({ partition }) => partition === id.partition)?.backlog;
    if (backlog?.waiting === 0) return false;
    const afterWait = await this.#take(id, end, BUCKET_WAIT_MS);
    // Locked letters may have used up the limit on locks. The response reports them.
    if (afterWait !== null || backlog?.inProgress) return afterWait ?? false;
    throw new Refused("REQUEST_TIMED_OUT", 'The bucket has not sent the old dead letters. Try again, or check "barnabas bucket status"');
  }

  /** Like `#round`, but returns null if the leader has delivered nothing. */
  #take(id: PartitionId, end: number, waitMs: number): Promise<boolean | null> {
    const wanted = { partitions: [id], maxRecords: LETTERS_PER_ROUND, waitMs };
    return this.#member.take(wanted, async (taken, unpackedBytesMax) => {
      const letters = taken.filter(({ offset }) => offset < end);
      const fresh = letters.filter((letter) => !this.failures.has(keyOf(letter)));
      const isForeign = ({ record }: Taken) =>
        typeof record !== "string" && (factsOf(record).groupId ?? this.#queue.groupId) !== this.#queue.groupId;
      const { true: foreign = [], false: own = [] } = Object.groupBy(fresh, (letter) => `${isForeign(letter)}` as const);
      const done = this.#discards ? own : await this.#sendBack(own, unpackedBytesMax);
      const failure = (await this.#member.acknowledge([...done, ...foreign], "accept")).find(({ error }) => error !== "NONE");
      if (failure !== undefined) {
        const cause = failure.message ?? kafkaError(failure.error).text;
        throw new Refused("REQUEST_TIMED_OUT", `Cannot mark dead letters as handled, so a redrive may send them twice. ${cause}`);
      }
      this.finished += done.length;
      this.skipped += foreign.length;
      return taken.length === 0 || letters.length > 0;
    });
  }

  /** Returns the letters whose copies are durable. Reads all originals first, because a read may restart the round. */
  async #sendBack(letters: readonly Taken[], unpackedBytesMax: number): Promise<readonly Taken[]> {
    const originals = new Originals(this.#services, this.#queue, this.#call, unpackedBytesMax);
    const copies: Copy[] = [];
    const later: Taken[] = [];
    let bytes = 0;
    for (const letter of letters) {
      if (bytes >= RECORD_BYTES) {
        later.push(letter);
        continue;
      }
      const record = typeof letter.record === "string" ? letter.record : await originals.of(letter.record);
      if (typeof record === "string") this.#fail(letter, record);
      else {
        copies.push({ letter, record, origin: factsOf(letter.record as PeekedRecord).origin! });
        bytes += sizeOf(record);
      }
    }
    await this.#member.acknowledge(later, "undelivered");
    const byPartition = Map.groupBy(copies, ({ origin }) => `${origin.topic}/${origin.partition}`);
    return (await Promise.all(Array.from(byPartition.values(), (own) => this.#write(own)))).flat();
  }

  /** Writes copies to one partition with the caller's rights. Returns the letters of those that are durable. */
  async #write(copies: readonly Copy[], compression: "none" | "gzip" = "none"): Promise<readonly Taken[]> {
    const { controller, authorizer, io } = this.#services;
    const { topic: name, partition } = copies[0]!.origin;
    const fail = (problem: string) => (copies.forEach(({ letter }) => this.#fail(letter, problem)), []);
    const topic = controller.image.topics.get(name);
    if (topic === undefined) return fail(`Topic "${name}" was deleted`);
    if (!authorizer.allows(this.#call.caller, "write", "topic", name)) return fail(`You may not write to "${name}": ask for an ACL`);
    const timestamp = Math.floor(io.clock.wall());
    const records = copies.map(({ record: { key, value, headers } }) => ({ key, value, headers, timestamp }));
    const written = await writeBatch(
      this.#services,
      { topic, partition, bytes: encodeBatch({ records, compression }), acks: -1 },
      this.#call,
    );
    if (written.ok) return copies.map(({ letter }) => letter);
    if (copies.length > 1 && RECORD_ERRORS.includes(written.error)) {
      const half = copies.length >> 1;
      return [...await this.#write(copies.slice(0, half)), ...await this.#write(copies.slice(half))];
    }
    // The producer may have compressed the original.
    if (written.error === "MESSAGE_TOO_LARGE" && compression === "none") return await this.#write(copies, "gzip");
    return fail(written.message ?? kafkaError(written.error).text);
  }

  #fail(letter: Taken, problem: string): void {
    this.failures.set(keyOf(letter), { partition: letter.partition, offset: letter.offset, problem: problem.slice(0, 500) });
  }
}

const keyOf = ({ partition, offset }: Taken): string => `${partition}/${offset}`;
