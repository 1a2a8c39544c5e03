/** Parses and compares schemas in short steps, so that many or hostile schemas cannot block the node (decision 31). */
import { type Deadline, type Io, nextTurn } from "../../io/mod.ts";
import { InvalidSchema, loadFormat, type ParsedSchema, type SchemaSource, sourceOf } from "../../formats/mod.ts";
import type { Registry, SchemaVersion, SubjectSchema } from "../state/mod.ts";
import { SerialQueue } from "./serial_queue.ts";

/** Maximum length of the texts of all cached schemas. A full cache is emptied. */
const CACHED_LENGTH_MAX = 4 * 1024 * 1024;
const CACHE_ENTRY_LENGTH = 1_024;
/** After a longer step, the rest of the node gets as much time before the next step. */
const SHORT_STEP_MS = 5;

export class SchemaParser {
  readonly #io: Io;
  readonly #steps: SerialQueue;
  readonly #parsed = new Map<SchemaVersion, ParsedSchema>();
  #cachedLength = 0;
  readonly #texts = { canonical: new WeakMap<SchemaVersion, string>(), normalized: new WeakMap<SchemaVersion, string>() };
  #restUntil = -Infinity;

  constructor(io: Io) {
    this.#io = io;
    this.#steps = new SerialQueue(io);
  }

  /** Runs `work` in a turn of the event loop that has no other step. @throws {RegistryError} after the deadline. */
  step<T>(deadline: Deadline, work: () => T): Promise<T> {
    const { clock, timers } = this.#io;
    return this.#steps.run(deadline, async () => {
      const restMs = this.#restUntil - clock.mono();
      await (restMs > SHORT_STEP_MS ? new Promise<void>((resolve) => timers.after(restMs, resolve)) : nextTurn(this.#io));
      const startedAt = clock.mono();
      try {
        return work();
      } finally {
        this.#restUntil = 2 * clock.mono() - startedAt;
      }
    });
  }

  /** Parses the schema of a request. @throws {InvalidSchema} @throws {RegistryError} */
  async parse(registry: Registry, schema: SubjectSchema, deadline: Deadline): Promise<ParsedSchema> {
    return await this.#parse(sourceIn(registry, schema), deadline);
  }

  /** Parses a stored version, or returns it from the cache. @throws {InvalidSchema} if it comes from a registry with other limits. */
  async parsed(registry: Registry, version: SchemaVersion, deadline: Deadline): Promise<ParsedSchema> {
    const cached = this.#parsed.get(version);
    if (cached !== undefined) return cached;
    const source = sourceIn(registry, version);
    const parsed = await this.#parse(source, deadline);
    if (this.#cachedLength > CACHED_LENGTH_MAX) {
      this.#parsed.clear();
      this.#cachedLength = 0;
    }
    for (const text of [source.text, ...source.references.values()]) this.#cachedLength += CACHE_ENTRY_LENGTH + text.length;
    this.#parsed.set(version, parsed);
    return parsed;
  }

  /** Returns the text that a version would get if it were registered now. Another registry may have stored it in another layout. */
  async textOf(registry: Registry, version: SchemaVersion, form: "canonical" | "normalized", deadline: Deadline): Promise<string> {
    const cached = this.#texts[form].get(version);
    if (cached !== undefined) return cached;
    try {
      const parsed = await this.parsed(registry, version, deadline);
      const text = form === "canonical" ? parsed.canonical : await this.step(deadline, () => parsed.normalized());
      // Equal texts share their memory.
      this.#texts[form].set(version, text === version.schema ? version.schema : text);
      return text;
    } catch (error) {
      if (error instanceof InvalidSchema) return version.schema;
      throw error;
    }
  }

  async #parse(source: SchemaSource, deadline: Deadline): Promise<ParsedSchema> {
    const parse = await loadFormat(source.type);
    return await this.step(deadline, () => parse(source));
  }
}

/** @throws {InvalidSchema} */
export const sourceIn = (registry: Registry, schema: SubjectSchema): SchemaSource =>
  sourceOf(schema, (reference, parent) => registry.resolve(reference, parent));
