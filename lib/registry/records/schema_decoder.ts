/** Decodes the keys and values of one request with their schemas. A failure affects only its key or value. */
import type { Call } from "../../broker/mod.ts";
import { type Deadline, narrow } from "../../io/mod.ts";
import { InvalidPayload, InvalidSchema, type RecordPart, type SchemaId, splitSchemaId } from "../../formats/mod.ts";
import { forEachRecord, type RecordHeader, SCHEMAS_TOPIC } from "../../protocol/mod.ts";
import type { RegistryServices } from "../services.ts";
import { isFoundIn, type Registry, RegistryError, type SchemaVersion } from "../state/mod.ts";
import { SubjectAccess } from "../subject_access.ts";

/** Time after which the remaining records of a request are not decoded. */
const REQUEST_MS = 5_000;
const TURN_MS = 5;
const PROBLEM_LENGTH_MAX = 300;
/** Maximum number of records that `mayHaveSchemaId` examines. */
const CHECKED_RECORDS_MAX = 50_000;

type EncodedRecord = Readonly<Record<RecordPart, Uint8Array | null>> & { readonly headers: readonly RecordHeader[] };

export interface DecodedPart {
  /** Null for a format without schemas. */
  readonly schemaId: SchemaId | null;
  readonly subject: string | null;
  readonly version: number | null;
  readonly json: string | null;
  readonly problem: string | null;
}

export type DecodedParts = Partial<Record<RecordPart, DecodedPart>>;

/** The problem of an unknown id. Other binary data can also look like an id. */
export const UNKNOWN_ID = "the registry has no schema with this id, so the bytes may have another format";

interface FoundSchema {
  /** The versions with the id whose subjects the caller may see. */
  readonly visible: readonly SchemaVersion[];
  /** The schema, or the reason why it is missing. */
  readonly schema: { readonly registry: Registry; readonly version: SchemaVersion } | string;
}

/** Returns false if no record of a decompressed batch has a schema id. */
export function mayHaveSchemaId(records: Uint8Array, count: number): boolean {
  if (count > CHECKED_RECORDS_MAX || Buffer.from(records.buffer, records.byteOffset, records.length).includes("_schema_id")) return true;
  const startsLikeId = (bytes: Uint8Array | null) => bytes?.[0] === 0 || bytes?.[0] === 1;
  let isFound = false;
  forEachRecord(records, 0, records.length, count, ({ key, value }) => !(isFound = startsLikeId(key) || startsLikeId(value)));
  return isFound;
}

export class SchemaDecoder {
  readonly #services: RegistryServices;
  readonly #topic: string;
  readonly #principal: string;
  readonly #access: SubjectAccess;
  readonly #deadline: Deadline;
  readonly #found = { key: new Map<SchemaId, FoundSchema>(), value: new Map<SchemaId, FoundSchema>() };
  /** Number of ids that were found outside the topic's subjects. Only the first of them waits for an update of the registry. */
  #foreignIds = 0;
  /** The registry in which an id was missing, and the problem of such ids. Further ids cause no request to the leader of `_schemas`. */
  #afterMiss: { readonly registry: Registry; readonly problem: string } | null = null;
  #turnEndsAt = -Infinity;

  /** Returns null if the cluster has no schemas. Call this after the end of the read is known, so that no record has a newer schema. */
  static of(services: RegistryServices, topic: string, call: Call): SchemaDecoder | null {
    return services.controller.image.topics.has(SCHEMAS_TOPIC) ? new SchemaDecoder(services, topic, call) : null;
  }

  private constructor(services: RegistryServices, topic: string, { caller, deadline }: Call) {
    const now = services.io.clock.mono();
    this.#services = services;
    this.#topic = topic;
    this.#principal = caller.principal;
    this.#access = new SubjectAccess(services.authorizer, caller);
    this.#deadline = narrow(deadline, "admin.decode", now, Math.min(REQUEST_MS, (deadline.at - now) / 2));
  }

  /** Returns the parts that have a schema id. */
  async decode(record: EncodedRecord): Promise<DecodedParts> {
    const decoded: DecodedParts = {};
    for (const part of ["key", "value"] as const) {
      const split = record[part] && splitSchemaId(part, record[part], record.headers);
      if (split === null) continue;
      const { id, payload } = split;
      if (!this.#found[part].has(id)) this.#found[part].set(id, await this.#find(id, `${this.#topic}-${part}`));
      const { visible, schema } = this.#found[part].get(id)!;
      const { subject = null, version = null } = visible[0] ?? {};
      decoded[part] = { schemaId: id, subject, version, ...await this.#toJson(schema, payload) };
    }
    return decoded;
  }

  async #toJson(schema: FoundSchema["schema"], payload: Uint8Array): Promise<Pick<DecodedPart, "json" | "problem">> {
    if (typeof schema === "string") return { json: null, problem: schema };
    const { io: { clock }, schemaParser } = this.#services;
    const { registry, version } = schema;
    try {
      // Small records share the turn of one step.
      const atOnce = clock.mono() < this.#turnEndsAt ? schemaParser.cached(version)?.decode(payload) : undefined;
      const json = atOnce ?? await schemaParser.useFor(this.#principal, registry, version, this.#deadline, (parsed) => {
        this.#turnEndsAt = clock.mono() + TURN_MS;
        return parsed.decode(payload);
      });
      return { json, problem: null };
    } catch (error) {
      return { json: null, problem: problemOf(error) };
    }
  }

  async #find(id: SchemaId, subject: string): Promise<FoundSchema> {
    const registry = this.#afterMiss?.registry ?? await this.#registryFor(id, subject);
    const versions = registry.withId(id, registry.aliased(subject));
    const visible = versions.filter(({ subject }) => this.#access.maySee(subject));
    if (versions.length === 0) return { visible, schema: this.#afterMiss?.problem ?? UNKNOWN_ID };
    if (!this.#access.mayRead(registry, versions)) {
      return { visible, schema: 'the user may not "describe" any topic whose subject has this schema: ask an administrator for an ACL' };
    }
    return { visible, schema: { registry, version: versions[0]! } };
  }

  /** Returns this node's copy of the registry. Tries to update the copy first if it lacks the id. */
  async #registryFor(id: SchemaId, subject: string): Promise<Registry> {
    const { io, schemas } = this.#services;
    const now = io.clock.mono();
    // A silent leader must leave time for the schemas that this node has.
    const deadline = narrow(this.#deadline, "admin.schemas", now, (this.#deadline.at - now) / 2);
    let registry!: Registry;
    const isFinal = (known: SchemaVersion) => isFoundIn(registry.aliased(subject), known) || this.#foreignIds++ > 0;
    const problem = await schemas.find(deadline, (copy) => (registry = copy).withId(id, copy.aliased(subject))[0], isFinal)
      .then((found) => found === undefined ? UNKNOWN_ID : null, problemOf);
    if (problem !== null) this.#afterMiss = { registry, problem };
    return registry;
  }
}

function problemOf(error: unknown): string {
  if (!(error instanceof InvalidPayload || error instanceof InvalidSchema || error instanceof RegistryError)) throw error;
  return error.message.slice(0, PROBLEM_LENGTH_MAX);
}
