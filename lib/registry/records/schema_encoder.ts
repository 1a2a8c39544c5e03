/** Encodes the keys and values of one request with their schemas. */
import type { Call } from "../../broker/mod.ts";
import { InvalidPayload, InvalidSchema, type ParsedSchema, type RecordPart, splitSchemaId, withSchemaId } from "../../formats/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import type { RecordHeader } from "../../protocol/mod.ts";
import type { RegistryServices } from "../services.ts";
import { type Registry, storedName, subjectWith, versionOf } from "../state/mod.ts";
import { SubjectAccess } from "../subject_access.ts";

export interface ToEncode {
  /** A JSON value. A string counts as JSON text. */
  readonly data: unknown;
  readonly subject?: string | undefined;
  readonly version?: number | undefined;
  /** Name of a Protobuf message. */
  readonly message?: string | undefined;
}

export class CannotEncode extends Error {
  /** @param schema names the version and its subject. */
  constructor(part: RecordPart, readonly schema: string, cause: Error) {
    super(`Cannot encode the ${part} with ${schema}: ${cause.message}`, { cause });
  }
}

export class SchemaEncoder {
  readonly #services: RegistryServices;
  readonly #topic: string;
  readonly #principal: string;
  readonly #access: SubjectAccess;
  readonly #deadline: Deadline;
  #registry: Registry | null = null;

  constructor(services: RegistryServices, topic: string, { caller, deadline }: Call) {
    this.#services = services;
    this.#topic = topic;
    this.#principal = caller.principal;
    this.#access = new SubjectAccess(services.authorizer, caller);
    this.#deadline = deadline;
  }

  /** Returns the schema id, followed by the encoded data. @throws {CannotEncode} @throws {RegistryError} */
  async encode(part: RecordPart, given: ToEncode, headers: readonly RecordHeader[]): Promise<Uint8Array> {
    const { schemas, schemaParser } = this.#services;
    const { data, message, version: wanted = "latest" } = given;
    const registry = this.#registry ??= await schemas.current(this.#deadline);
    const named = storedName(given.subject ?? `${this.#topic}-${part}`);
    const subject = subjectWith(registry, registry.aliased(named), wanted);
    this.#access.checkVersion(registry, subject, wanted, named);
    const version = versionOf(registry, subject, wanted);
    try {
      if (splitSchemaId(part, new Uint8Array(), headers) !== null) {
        throw new InvalidPayload(`the header "__${part}_schema_id" already names a schema: remove this header`);
      }
      const encode = (parsed: ParsedSchema) => parsed.encode(typeof data === "string" ? data : JSON.stringify(data), message);
      return withSchemaId(version.id, await schemaParser.useFor(this.#principal, registry, version, this.#deadline, encode));
    } catch (error) {
      if (!(error instanceof InvalidPayload || error instanceof InvalidSchema)) throw error;
      throw new CannotEncode(part, `version ${version.version} of subject "${subject}"`, error);
    }
  }
}
