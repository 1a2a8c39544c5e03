/**
 * This node's copy of the schema registry. It reads `_schemas` from the leader when a request needs it, and does nothing in between.
 * Only the leader of `_schemas` writes (docs/decisions/65_schema_registry.md).
 */
import { type Deadline, DeadlineExceeded, type Io, narrow, nextTurn, stopIfBroken } from "../../io/mod.ts";
import { decodeBatch, type DecodedRecord, encodeBatch, readBatchHeader, SCHEMAS_TOPIC } from "../../protocol/mod.ts";
import {
  decodeRegistryRecord,
  encodeRegistryRecord,
  Registry,
  type RegistryDecision,
  RegistryError,
  type RegistryRecord,
  reservationIn,
} from "../state/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { SerialQueue } from "./serial_queue.ts";

/** Access to the partition of `_schemas`. All functions throw `RegistryError` or `DeadlineExceeded`. */
export interface SchemaTopic {
  /** Returns the end of the log after all records that were acknowledged before this call, or null if the topic does not exist. */
  end(deadline: Deadline): Promise<LogEnd | null>;
  startOffset(deadline: Deadline): Promise<number>;
  /** Returns at least one batch: compaction keeps the last one of a log, if only as an empty one. `bytes` is null for a transaction marker. */
  read(from: number, deadline: Deadline): Promise<readonly { readonly nextOffset: number; readonly bytes: Uint8Array | null }[]>;
  /** Appends a batch if this node is the leader and its log ends at `logEnd`. Waits until the batch is committed. */
  append(logEnd: LogEnd, batch: Uint8Array, deadline: Deadline): Promise<void>;
}

export interface LogEnd {
  /** Topic id and leader epoch. Offsets of another generation may mean other records, for example after an unclean election. */
  readonly generation: string;
  readonly offset: number;
}

interface Copy extends LogEnd {
  readonly registry: Registry;
  offset: number;
  /** Number of records that were read. */
  recordCount: number;
}

interface Skipped {
  readonly offset: number;
  readonly cause: string;
}

/** Time limit of each request to the leader. */
const REQUEST_MS = 5_000;
/** Age at which a copy in use is updated in the background. It counts as recent for twice as long. */
const REFRESH_MS = 1_000;
const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;
const RECORDS_PER_TURN = 500;
/** Time before a node tries again to read a registry that was too large. Compaction may have made it smaller. */
const TOO_LARGE_RETRY_MS = 60_000;
/** The header for `RegistryRecord.owner`. */
const OWNER_HEADER = "barnabas.owner";

const log = logOf("broker");

export class SchemaLog {
  readonly #io: Io;
  readonly #topic: SchemaTopic;
  readonly #changes: SerialQueue;
  readonly #shareBytes: number;
  #copy: Copy;
  #tooLargeAt = -Infinity;
  /** The update in progress. Resolves with its error, or null. */
  #running: Promise<unknown> | null = null;
  /** The update that starts after `#running`. A request cannot use an update that began before its arrival. */
  #next: Promise<unknown> | null = null;
  /** Monotonic time at which an update last ended, or a caller stopped waiting for one. */
  #triedAt = -Infinity;

  /** @param shareBytes the node's memory for the registry. */
  constructor(io: Io, topic: SchemaTopic, shareBytes: number) {
    this.#shareBytes = shareBytes;
    this.#copy = this.#emptyCopy();
    this.#io = io;
    this.#topic = topic;
    this.#changes = new SerialQueue(io);
  }

  /** Returns the registry with all changes that any node has confirmed before this call. @throws {RegistryError} */
  async current(deadline: Deadline): Promise<Registry> {
    const failure = await this.#io.deadlines.guard(deadline, SCHEMAS_TOPIC, this.#update()).catch((error) => error);
    if (failure === null) return this.#copy.registry;
    this.#triedAt = this.#io.clock.mono();
    throw failure instanceof DeadlineExceeded ? new RegistryError("unavailable", `Cannot read the schemas: ${failure.message}`) : failure;
  }

  /** Returns the registry without waiting, or null if there was no attempt to update it in the last two seconds. */
  recent(): Registry | null {
    const ageMs = this.#io.clock.mono() - this.#triedAt;
    if (ageMs >= 2 * REFRESH_MS) return null;
    // Requests that need the update report its failure.
    if (ageMs >= REFRESH_MS && this.#running === null) void this.#update();
    return this.#copy.registry;
  }

  /**
   * Looks up something that never changes, such as the schema of an id. Also works while `_schemas` has no leader, if this node has the
   * answer. Returns undefined only if the current registry does not have it.
   * @param isFinal returns false if a newer record could have a better answer. Then the leader gets a moment to supply that record.
   * @throws {RegistryError}
   */
  async find<T>(deadline: Deadline, lookUp: (registry: Registry) => T | undefined, isFinal = (_known: T) => true): Promise<T | undefined> {
    const known = lookUp(this.#copy.registry);
    if (known === undefined) return lookUp(await this.current(deadline));
    if (isFinal(known) && this.recent() !== null) return known;
    try {
      return lookUp(await this.current(narrow(deadline, "schemas.refresh", this.#io.clock.mono(), REFRESH_MS)));
    } catch (error) {
      if (error instanceof RegistryError) return known;
      throw error;
    }
  }

  /**
   * Decides on a change and stores it. The records directly follow those that `decide` has seen, so two decisions cannot assign the same id.
   * @param principal owns the records that do not name an owner.
   * @throws {RegistryError} also if this node does not lead `_schemas`.
   */
  change<T>(
    deadline: Deadline,
    principal: string,
    decide: (registry: Registry) => RegistryDecision<T> | Promise<RegistryDecision<T>>,
  ): Promise<T> {
    return this.#changes.run(deadline, async () => {
      await this.current(deadline);
      const { registry, generation, offset } = this.#copy;
      const { records, reply } = await decide(registry);
      if (records.length === 0) return reply;
      const timestamp = Math.floor(this.#io.clock.wall());
      const owned = records.map((record) => ({ owner: principal, ...record }));
      for (const record of owned) registry.checkRoom(record);
      const batch = encodeBatch({
        records: owned.map((record) => ({ ...encodeRegistryRecord(record), headers: headersOf(record), timestamp })),
      });
      await this.#topic.append({ generation, offset }, batch, deadline);
      this.expire();
      return reply;
    });
  }

  /** Makes the next lookup wait for an update. Call this after a change. */
  expire(): void {
    this.#triedAt = -Infinity;
  }

  #update(): Promise<unknown> {
    if (this.#running !== null) {
      return this.#next ??= this.#running.then(() => {
        this.#next = null;
        return this.#running ?? this.#update();
      });
    }
    const ended = (failure: unknown) => {
      stopIfBroken(this.#io, failure);
      this.#running = null;
      this.#triedAt = this.#io.clock.mono();
      return failure;
    };
    return this.#running = this.#readToEnd().then(() => ended(null), ended);
  }

  #emptyCopy(generation = "", offset = 0): Copy {
    return { registry: new Registry(this.#shareBytes), generation, offset, recordCount: 0 };
  }

  async #readToEnd(): Promise<void> {
    for (let copy: Copy | null = this.#copy;;) {
      const end = await this.#topic.end(this.#requestDeadline());
      if (end === null) return void (this.#copy = this.#emptyCopy());
      if (this.#io.clock.mono() < this.#tooLargeAt + TOO_LARGE_RETRY_MS) throw tooLarge();
      const before: Copy | null = copy;
      if (copy === null || copy.generation !== end.generation || copy.offset > end.offset) {
        copy = this.#emptyCopy(end.generation, await this.#topic.startOffset(this.#requestDeadline()));
      }
      if (await this.#readTo(copy, end.offset)) {
        this.#copy = copy;
        return await this.#restoreTexts(copy);
      }
      // A removed record may have a successor after `end`. It may also be a tombstone for something that the copy has read.
      // A new copy can rule that out, because compaction removes a tombstone only after the earlier records of its key.
      if (copy === before || await this.#countRecords(copy.offset) !== copy.recordCount) copy = null;
    }
  }

  /** Returns false if compaction has removed some of the records. The copy in use stops before them. */
  async #readTo(copy: Copy, endOffset: number): Promise<boolean> {
    let isComplete = true;
    while (copy.offset < endOffset) {
      for (const { bytes, nextOffset } of await this.#topic.read(copy.offset, this.#requestDeadline())) {
        const records = bytes && decodeBatch(bytes, 0, DECOMPRESSED_BYTES_MAX);
        if ((records?.length ?? 1) < nextOffset - copy.offset) isComplete = false;
        if (!isComplete && copy === this.#copy) return false;
        await this.#replay(copy, records ?? []);
        copy.offset = nextOffset;
        copy.recordCount += records?.length ?? 0;
      }
      if (copy.offset < endOffset) await nextTurn(this.#io);
    }
    return isComplete;
  }

  /** Returns the number of records that the topic still has before an offset. */
  async #countRecords(endOffset: number): Promise<number> {
    let count = 0;
    for await (const bytes of this.#batchesBefore(endOffset)) count += readBatchHeader(bytes).recordCount;
    return count;
  }

  /** Reads the topic again if deletions have made room for the texts that the copy has left out. */
  async #restoreTexts({ registry, offset: endOffset }: Copy): Promise<void> {
    if (!registry.canRestoreTexts) return;
    for await (const bytes of this.#batchesBefore(endOffset)) {
      // The first read has reported the invalid records.
      await this.#forEachValid(decodeBatch(bytes, 0, DECOMPRESSED_BYTES_MAX), (record) => registry.restoreText(record));
      if (!registry.canRestoreTexts) return;
    }
  }

  async *#batchesBefore(endOffset: number): AsyncGenerator<Uint8Array> {
    for (let offset = await this.#topic.startOffset(this.#requestDeadline()); offset < endOffset;) {
      for (const { bytes, nextOffset } of await this.#topic.read(offset, this.#requestDeadline())) {
        if (bytes !== null && nextOffset <= endOffset) yield bytes;
        offset = nextOffset;
      }
      await nextTurn(this.#io);
    }
  }

  #requestDeadline(): Deadline {
    return this.#io.deadlines.in("schemas.read", REQUEST_MS);
  }

  async #replay({ registry }: Copy, records: readonly DecodedRecord[]): Promise<void> {
    const conflicts: Skipped[] = [];
    const invalid = await this.#forEachValid(records, (record, offset) => {
      if (!registry.replay(this.#sharingText(record))) conflicts.push({ offset, cause: "its id belongs to another schema" });
      if (!registry.isTooLarge) return;
      this.#copy = this.#emptyCopy();
      this.#tooLargeAt = this.#io.clock.mono();
      log("warn", tooLarge().message);
      throw tooLarge();
    });
    const skipped = [...invalid, ...conflicts];
    if (skipped.length === 0) return;
    log("warn", `Skipped invalid records that another program has written to "${SCHEMAS_TOPIC}"`, { count: skipped.length, ...skipped[0] });
  }

  /** Decodes records in short turns. Returns those that are malformed. */
  async #forEachValid(
    records: readonly DecodedRecord[],
    use: (record: RegistryRecord, offset: number) => void,
  ): Promise<readonly Skipped[]> {
    const invalid: Skipped[] = [];
    for (const [at, { key, value, headers, offset, timestamp }] of records.entries()) {
      if (at > 0 && at % RECORDS_PER_TURN === 0) await nextTurn(this.#io);
      let record: RegistryRecord | null = null;
      try {
        record = decodeRegistryRecord(key, value, Number(timestamp));
      } catch (error) {
        invalid.push({ offset, cause: String(error) });
        record = reservationIn(key, value);
      }
      const owner = headers.find(({ key }) => key === OWNER_HEADER)?.value;
      if (record !== null) use({ ...record, owner: owner ? utf8.decode(owner) : undefined }, offset);
    }
    return invalid;
  }

  /** Takes the text of a version from the copy in use, so that the texts are not in memory twice while a new copy is read. */
  #sharingText(record: RegistryRecord): RegistryRecord {
    if (record.keytype !== "SCHEMA" || record.value === null) return record;
    const { registry } = this.#copy;
    const known = registry.version(record.subject, record.version);
    if (known?.fingerprint !== record.value.fingerprint || !registry.hasText(known)) return record;
    return { ...record, value: { ...record.value, schema: known.schema, metadata: known.metadata, ruleSet: known.ruleSet } };
  }
}

const utf8 = new TextDecoder();
const headersOf = ({ owner }: RegistryRecord) => owner === undefined ? [] : [{ key: OWNER_HEADER, value: Buffer.from(owner) }];

const tooLarge = () =>
  new RegistryError(
    "no-memory",
    `"${SCHEMAS_TOPIC}" has too many subjects and ids for the memory of this node: raise "memory.limit.bytes"`,
  );
