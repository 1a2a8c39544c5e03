/**
 * Finds the schemas and settings in a copy of `_schemas` that would not work in Barnabas. `barnabas mirror` reports them. Reads the records
 * as a node does, and keeps no more of them in memory.
 */
import { loadFormat, sourceOf } from "../../formats/mod.ts";
import { type Io, nextTurn } from "../../io/mod.ts";
import type { DecodedRecord } from "../../protocol/mod.ts";
import {
  decodeRegistryRecord,
  hashOf,
  PARTS,
  Registry,
  type RegistryRecord,
  reservationIn,
  type SchemaVersion,
  storedName,
  unsupportedFeatureOf,
} from "../state/mod.ts";

/** Maximum number of records with a problem. Further ones share one entry. */
const RECORD_PROBLEMS_MAX = 10_000;
const TEXT_LENGTH_MAX = 1_000;
/** Memory of a version apart from its text. */
const VERSION_BYTES = 3_000;

const MORE_MEMORY = 'raise "memory.limit.bytes" on all nodes or delete unused subjects permanently, and start the mirror again';
const REPLACE = "Register a corrected version in the source. Delete this one permanently when no record needs it";

export interface SchemaProblem {
  /** These three are null if the record does not name them. */
  readonly subject: string | null;
  readonly version: number | null;
  readonly id: number | null;
  /** One or two sentences that name the schema, the reason, and what to do. */
  readonly message: string;
}

type Named = Omit<SchemaProblem, "message">;

/** Returns the records from an offset to the current end. */
type Read = (from: number) => AsyncIterable<DecodedRecord>;

export class SchemaReview {
  readonly #io: Io;
  /** Null if the registry is too large. */
  #registry: Registry | null;
  #offset = 0;
  /** Problems of records, by the hash of their key. As in compaction, the last record of a key counts. */
  readonly #ofRecords = new Map<string, SchemaProblem & { readonly isStored: boolean }>();
  #hasMore = false;
  /** Why a text does not parse, or null, by the hash of the text and its references. */
  #verdicts = new Map<string, string | null>();
  /** Null if records have arrived since the last result. */
  #problems: readonly SchemaProblem[] | null = null;

  /** @param shareBytes the memory that a node has for the registry. */
  constructor(io: Io, shareBytes: number) {
    this.#io = io;
    this.#registry = new Registry(shareBytes);
  }

  /** Reads the new records, and returns all current problems. After an error of `read`, the next call continues. */
  async update(read: Read): Promise<readonly SchemaProblem[]> {
    const registry = this.#registry;
    if (registry === null) return [unnamed(`The schema registry is too large for the target: ${MORE_MEMORY}`)];
    for await (const record of read(this.#offset)) {
      this.#replay(registry, record);
      [this.#offset, this.#problems] = [record.offset + 1, null];
      if (!registry.isTooLarge) continue;
      this.#registry = null;
      return this.update(read);
    }
    if (this.#problems === null && registry.canRestoreTexts) {
      for await (const stored of read(0)) {
        const record = decoded(stored);
        if (record !== null && !(record instanceof Error)) registry.restoreText(record);
      }
    }
    return this.#problems ??= [...this.#recordProblems(registry), ...await this.#versionProblems(registry)];
  }

  /** Estimates the memory that a node needs for the registry, so that it still accepts new schemas. */
  neededShareBytes(): number {
    const registry = this.#registry;
    const versions = registry === null ? [] : versionsIn(registry).filter((version) => registry.hasText(version));
    return versions.reduce((sum, { schema }) => sum + VERSION_BYTES + schema.length, 0) / PARTS.additions;
  }

  #replay(registry: Registry, stored: DecodedRecord): void {
    const record = decoded(stored);
    const reservation = record instanceof Error && reservationIn(stored.key, stored.value);
    if (reservation) registry.replay(reservation);
    const isStored = !(record instanceof Error) && (record === null || registry.replay(record));
    const reason = isStored
      ? unsupportedFeatureOf(stored.key, stored.value)
      : record instanceof Error
      ? `its record cannot be read (${record.message}). Correct or delete it in the source`
      : "another schema has the same id. Register it again in the source, and delete this version permanently";
    const key = hashOf(textOf(stored.key));
    this.#ofRecords.delete(key);
    if (reason === null || stored.value === null) return;
    if (this.#ofRecords.size < RECORD_PROBLEMS_MAX) this.#ofRecords.set(key, { ...problemOfRecord(stored, reason), isStored });
    else this.#hasMore = true;
  }

  #recordProblems(registry: Registry): readonly SchemaProblem[] {
    // A record with another key can remove a version too.
    const current = [...this.#ofRecords.values()].filter(({ subject, version, isStored }) =>
      !isStored || subject === null || version === null || registry.version(storedName(subject), version) !== undefined
    );
    const more = unnamed("More records of the schema registry would not work here: correct the others, and start the mirror again");
    return [...current.map(({ isStored: _, ...problem }) => problem), ...this.#hasMore ? [more] : []];
  }

  async #versionProblems(registry: Registry): Promise<readonly SchemaProblem[]> {
    const verdicts = new Map<string, string | null>();
    const problems: SchemaProblem[] = [];
    for (const version of versionsIn(registry)) {
      const reason = await this.#reasonAgainst(registry, version, verdicts);
      if (reason !== null) problems.push(problemOf(version, reason));
    }
    this.#verdicts = verdicts;
    return problems;
  }

  /** Parses a version only if its text or one of its references is new. Adds the result to `verdicts`. */
  async #reasonAgainst(registry: Registry, version: SchemaVersion, verdicts: Map<string, string | null>): Promise<string | null> {
    const used = [version];
    let key: string | undefined;
    try {
      const source = sourceOf(version, (reference, parent) => {
        const found = registry.resolve(reference, parent);
        if (found !== undefined) used.push(found);
        return found;
      });
      key = hashOf(used.map(({ fingerprint }) => fingerprint).join());
      const known = verdicts.has(key) ? verdicts.get(key) : this.#verdicts.get(key);
      verdicts.set(key, known ?? null);
      if (known !== undefined) return known;
      // The clients must be able to read their responses meanwhile.
      await nextTurn(this.#io);
      (await loadFormat(source.type))(source).normalized();
      return null;
    } catch (error) {
      if (!used.every((one) => registry.hasText(one))) return `the target has no memory for it: ${MORE_MEMORY}`;
      // Also an unexpected error is a fault of this schema, and must not end the mirror.
      const reason = `${cut((error as Error).message)}. ${REPLACE}`;
      if (key !== undefined) verdicts.set(key, reason);
      return reason;
    }
  }
}

const versionsIn = (registry: Registry) => registry.subjects().flatMap((subject) => registry.versions(subject, true));
const textOf = (bytes: Uint8Array | null): string => new TextDecoder().decode(bytes ?? undefined);
const unnamed = (message: string): SchemaProblem => ({ subject: null, version: null, id: null, message });

/** The copy keeps a long original from staying in memory. */
const cut = (text: string): string => text.length > TEXT_LENGTH_MAX ? `${[...text.slice(0, TEXT_LENGTH_MAX)].join("")}…` : text;

function decoded({ key, value, timestamp }: DecodedRecord): RegistryRecord | Error | null {
  try {
    return decodeRegistryRecord(key, value, Number(timestamp));
  } catch (error) {
    return error as Error;
  }
}

function problemOf({ subject, version, id }: Named, reason: string, name?: string): SchemaProblem {
  name ??= `Version ${version} of subject "${subject}" (id ${id ?? "unknown"})`;
  return { subject, version, id, message: `${name} would not work here: ${reason}` };
}

/** Names as much as a record tells. It may be malformed. */
function problemOfRecord({ key, value }: DecodedRecord, reason: string): SchemaProblem {
  const [{ keytype, subject, version }, { id }] = [fieldsIn(key), fieldsIn(value)];
  const numberIn = (field: unknown) => keytype === "SCHEMA" && typeof field === "number" ? field : null;
  const named = { subject: typeof subject === "string" ? cut(subject) : null, version: numberIn(version), id: numberIn(id) };
  if (named.subject !== null && named.version !== null) return problemOf(named, cut(reason));
  const setting = named.subject === null ? "A global setting of the schema registry" : `A setting of "${named.subject}"`;
  return problemOf(named, cut(reason), keytype === "CONFIG" || keytype === "MODE" ? setting : `The registry's entry ${cut(textOf(key))}`);
}

function fieldsIn(bytes: Uint8Array | null): Readonly<Record<string, unknown>> {
  try {
    return JSON.parse(textOf(bytes)) ?? {};
  } catch {
    return {};
  }
}
