/**
 * Parses and compares schemas in short steps, so that many or hostile schemas cannot block the node (decision 31). A parsed schema needs
 * up to 12 MB, so requests that wait do not hold one (decision 75).
 */
import { type Deadline, type Io, MemoryPool, nextTurn, sleep } from "../../io/mod.ts";
import { InvalidSchema, loadFormat, type ParsedSchema, type ParseSchema, type SchemaSource, sourceOf } from "../../formats/mod.ts";
import { hashOf, PARTS, type Registry, type SchemaVersion, type SubjectSchema } from "../state/mod.ts";
import { busy, SerialQueue } from "./serial_queue.ts";

/** Measured memory of parsed schemas: for each character, and once. A Protobuf schema can import the standard files. */
const PARSED_BYTES = {
  AVRO: { character: 32, base: 16 * 1024 },
  JSON: { character: 48, base: 16 * 1024 },
  PROTOBUF: { character: 180, base: 256 * 1024 },
} as const;
/** After a longer step, the rest of the node gets as much time before the next step. */
const SHORT_STEP_MS = 5;

export type TextForm = "canonical" | "normalized";

export const textOf = (parsed: ParsedSchema, form: TextForm): string => form === "canonical" ? parsed.canonical : parsed.normalized();

interface Cached {
  /** Null after the eviction. */
  result: ParsedSchema | InvalidSchema | null;
  readonly bytes: number;
}

export class SchemaParser {
  readonly #io: Io;
  readonly #steps: SerialQueue;
  /** Has room for two requests, and so for one of each principal. */
  readonly #turns: MemoryPool;
  /** The same for the steps of `useFor`. A turn can wait for the leader of `_schemas`, and reads of known ids must not. */
  readonly #uses: MemoryPool;
  readonly #parsed = new WeakMap<SchemaVersion, Cached>();
  /** The entries of `#parsed` that have a result, least recently used first. */
  readonly #cached = new Set<Cached>();
  readonly #cachedBytesMax: number;
  #cachedBytes = 0;
  readonly #hashes = new WeakMap<SchemaVersion, Partial<Record<`${TextForm} ${boolean}`, string>>>();
  #restUntil = -Infinity;

  /** @param shareBytes the node's memory for the registry. */
  constructor(io: Io, shareBytes: number) {
    this.#io = io;
    this.#steps = new SerialQueue(io);
    this.#turns = new MemoryPool(2, io.deadlines);
    this.#uses = new MemoryPool(2, io.deadlines);
    this.#cachedBytesMax = shareBytes * PARTS.parsed;
  }

  /** Runs a request that may call `parse`, after the earlier ones of its principal. @throws {RegistryError} after the deadline. */
  inTurn<T>(principal: string, deadline: Deadline, request: () => T): Promise<Awaited<T>> {
    return runIn(this.#turns, principal, deadline, request);
  }

  /** Runs `work` in a turn of the event loop that has no other step. @throws {RegistryError} after the deadline. */
  step<T>(deadline: Deadline, work: () => T): Promise<T> {
    const { clock, timers } = this.#io;
    return this.#steps.run(deadline, async () => {
      const restMs = this.#restUntil - clock.mono();
      await (restMs > SHORT_STEP_MS ? sleep(timers, restMs) : nextTurn(this.#io));
      const startedAt = clock.mono();
      try {
        return work();
      } finally {
        this.#restUntil = 2 * clock.mono() - startedAt;
      }
    });
  }

  /** Parses the schema of a request that runs in `inTurn`. @throws {InvalidSchema} @throws {RegistryError} */
  async parse(registry: Registry, schema: SubjectSchema, deadline: Deadline): Promise<ParsedSchema> {
    const parse = await loadFormat(schema.schemaType);
    return await this.step(deadline, () => parse(sourceIn(registry, schema)));
  }

  /**
   * Runs `work` as a step, with a stored version. `work` must not keep the parsed schema.
   * @throws {InvalidSchema} if the version comes from a registry with other limits. @throws {RegistryError}
   */
  async use<T>(registry: Registry, version: SchemaVersion, deadline: Deadline, work: (parsed: ParsedSchema) => T): Promise<T> {
    const parse = await loadFormat(version.schemaType);
    return await this.step(deadline, () => work(this.cached(version) ?? this.#parseAndCache(parse, registry, version)));
  }

  /** Like `use`, for a request that may run outside `inTurn`. Queues one step for each principal, so that a flood delays only its sender. */
  useFor<T>(principal: string, registry: Registry, version: SchemaVersion, deadline: Deadline, work: (parsed: ParsedSchema) => T) {
    return runIn(this.#uses, principal, deadline, () => this.use(registry, version, deadline, work));
  }

  /** Returns a stored version if it is in the cache. The caller must not keep it. @throws {InvalidSchema} */
  cached(version: SchemaVersion): ParsedSchema | null {
    const entry = this.#parsed.get(version);
    if (!entry?.result) return null;
    this.#cached.delete(entry);
    this.#cached.add(entry);
    if (entry.result instanceof InvalidSchema) throw entry.result;
    return entry.result;
  }

  /**
   * Returns `hashOf` the text that a version would get if it were registered now, or null if it would get none. Another registry may have
   * stored it in another layout.
   * @param isInline whether the references are written inline.
   */
  async hashOfText(
    registry: Registry,
    version: SchemaVersion,
    form: TextForm,
    isInline: boolean,
    deadline: Deadline,
  ): Promise<string | null> {
    const key = `${form} ${isInline}` as const;
    const known = this.#hashes.get(version)?.[key];
    if (known !== undefined) return known;
    const parse = await loadFormat(version.schemaType);
    const inline = (text = "") => parse({ type: version.schemaType, text, references: new Map() });
    try {
      const hash = await this.use(
        registry,
        version,
        deadline,
        (parsed) => hashOf(textOf(isInline ? inline(parsed.formatted("resolved")) : parsed, form)),
      );
      this.#hashes.set(version, { ...this.#hashes.get(version), [key]: hash });
      return hash;
    } catch (error) {
      if (error instanceof InvalidSchema) return null;
      throw error;
    }
  }

  #parseAndCache(parse: ParseSchema, registry: Registry, version: SchemaVersion): ParsedSchema {
    const source = sourceIn(registry, version);
    const { character, base } = PARSED_BYTES[source.type];
    const bytes = [source.text, ...source.references.values()].reduce((sum, { length }) => sum + length * character, base);
    // A schema that is larger than the cache stays as its only entry.
    for (const oldest of this.#cached) {
      if (this.#cachedBytes + bytes <= this.#cachedBytesMax) break;
      this.#cached.delete(oldest);
      this.#cachedBytes -= oldest.bytes;
      oldest.result = null;
    }
    const entry: Cached = { result: null, bytes };
    try {
      entry.result = parse(source);
    } catch (error) {
      if (!(error instanceof InvalidSchema)) throw error;
      entry.result = error;
    }
    this.#parsed.set(version, entry);
    this.#cachedBytes += bytes;
    return this.cached(version)!;
  }
}

async function runIn<T>(turns: MemoryPool, principal: string, deadline: Deadline, work: () => T): Promise<Awaited<T>> {
  const turn = await turns.take(principal, 1, deadline);
  if (turn === null) throw busy();
  try {
    return await work();
  } finally {
    turn.release();
  }
}

/** @throws {InvalidSchema} */
export const sourceIn = (registry: Registry, schema: SubjectSchema): SchemaSource =>
  sourceOf(schema, (reference, parent) => registry.resolve(reference, parent));
