/** A schema that a client has sent for a subject. Finds an equal version, and compares the schema with earlier ones. */
import { InvalidSchema, type ParsedSchema, type SchemaReference, sortedJson } from "../../formats/mod.ts";
import { referencedName, type Registry, type SchemaVersion, type SubjectSchema } from "../state/mod.ts";
import { hashOf, sourceIn } from "../topic/schema_parser.ts";
import { type SchemaBody, schemaBody } from "./bodies.ts";
import type { RegistryRequest } from "./request.ts";

const PROBLEMS_MAX = 20;

export class Candidate {
  readonly #request: RegistryRequest;
  readonly #registry: Registry;
  readonly #parsed: ParsedSchema;

  /** @param schema as it would be stored. */
  private constructor(
    request: RegistryRequest,
    registry: Registry,
    parsed: ParsedSchema,
    readonly body: SchemaBody,
    readonly schema: SubjectSchema,
  ) {
    this.#request = request;
    this.#registry = registry;
    this.#parsed = parsed;
  }

  /** @throws {InvalidSchema} @throws {RegistryError} */
  static async of(request: RegistryRequest, registry: Registry): Promise<Candidate> {
    const { subject, deadline, services: { schemaParser } } = request;
    const body = await schemaParser.step(deadline, () => schemaBody(request.body));
    // A producer that registers its schema must not remove the rules of the subject, such as the encryption of a field.
    const latest = registry.mode(subject) === "IMPORT" ? undefined : registry.versions(subject).at(-1);
    const { schemaType, metadata = latest?.metadata, ruleSet = latest?.ruleSet } = body;
    const references = await schemaParser.step(deadline, () => checkedReferences(request, registry, body.references ?? []));
    const sent = { subject, schemaType, schema: body.schema, references, metadata, ruleSet };
    const parsed = await schemaParser.parse(registry, sent, deadline);
    const schema = normalizes(request, registry)
      ? { ...sent, schema: await schemaParser.step(deadline, () => parsed.normalized()), references: byName(references) }
      : { ...sent, schema: parsed.canonical };
    // The stored text may be longer than the sent one, and must also be within the limit.
    sourceIn(registry, schema);
    return new Candidate(request, registry, parsed, body, schema);
  }

  /** Returns the newest of `versions` that has this schema. Metadata and rules count only if the client has sent them. */
  async findIn(versions: readonly SchemaVersion[]): Promise<SchemaVersion | undefined> {
    const { deadline, services: { schemaParser } } = this.#request;
    const form = normalizes(this.#request, this.#registry) ? "normalized" : "canonical";
    const { metadata, ruleSet } = this.body;
    const restOf = (one: SubjectSchema) => sortedJson([byName(one.references), metadata && one.metadata, ruleSet && one.ruleSet]);
    const [rest, hash] = [restOf(this.schema), hashOf(this.schema.schema)];
    for (const version of versions.filter(({ schemaType }) => schemaType === this.schema.schemaType).reverse()) {
      const isSameText = version.schema === this.schema.schema ||
        await schemaParser.hashOfText(this.#registry, version, form, deadline) === hash;
      if (isSameText && await schemaParser.step(deadline, () => restOf(version) === rest)) return version;
    }
    return undefined;
  }

  /** Returns the problems with the first of `versions` that is incompatible at the subject's level. Each names a field and a rule. */
  async problemsWith(versions: readonly SchemaVersion[]): Promise<readonly string[]> {
    const level = this.#registry.config(this.schema.subject).compatibilityLevel;
    for (const version of level === "NONE" ? [] : versions) {
      const problems = await this.#compare(version, !level.startsWith("FORWARD"), !level.startsWith("BACKWARD"));
      if (problems.length > 0) return problems.slice(0, PROBLEMS_MAX);
    }
    return [];
  }

  async #compare(version: SchemaVersion, isBackward: boolean, isForward: boolean): Promise<readonly string[]> {
    const { deadline, services: { schemaParser } } = this.#request;
    const name = `version ${version.version}`;
    if (version.schemaType !== this.schema.schemaType) {
      return [`The new schema is ${this.schema.schemaType}, but ${name} is ${version.schemaType} (SCHEMA_TYPE_CHANGED)`];
    }
    const use = <T>(work: (stored: ParsedSchema) => T) => schemaParser.use(this.#registry, version, deadline, work);
    await use(() => {}).catch((error) => {
      throw error instanceof InvalidSchema ? new InvalidSchema(`Cannot compare it with ${name}: ${error.message}`) : error;
    });
    const problems = [
      ...isBackward ? await use((stored) => this.#parsed.problemsReading(stored, { reader: "the new schema", writer: name })) : [],
      ...isForward ? await use((stored) => stored.problemsReading(this.#parsed, { reader: name, writer: "the new schema" })) : [],
    ];
    return problems.map(({ path, message, rule }) => `${path}: ${message} (${rule})`);
  }
}

const normalizes = (request: RegistryRequest, registry: Registry): boolean =>
  request.flag("normalize") || registry.config(request.subject).normalize === true;

const byName = (references: readonly SchemaReference[]) => references.toSorted((a, b) => a.name < b.name ? -1 : 1);

/** Checks that the caller may read each reference, and replaces version -1 with the latest one. */
function checkedReferences({ access, subject }: RegistryRequest, registry: Registry, references: readonly SchemaReference[]) {
  return references.map((reference) => {
    const name = referencedName(reference.subject, subject);
    const version = reference.version === -1 ? registry.versions(name).at(-1)?.version ?? -1 : reference.version;
    access.checkVersion(registry, name, version);
    if (registry.version(name, version) !== undefined) return { ...reference, version };
    throw new InvalidSchema(`The reference "${reference.name}" names version ${version} of subject "${name}": register that version first`);
  });
}
