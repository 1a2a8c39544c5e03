/** A schema that a client has sent for a subject. Finds an equal version, and decides whether the schema may become a new one. */
import { InvalidSchema, type ParsedSchema, type SchemaReference } from "../../formats/mod.ts";
import {
  addsToContract,
  contextOf,
  contractOfNewVersion,
  type DataContract,
  fingerprintOf,
  GLOBAL_CONTEXT,
  hashOf,
  isSameContract,
  referencedName,
  type Registry,
  type SchemaVersion,
  sortedJson,
  type SubjectSchema,
  versionPropertyOf,
  versionsToCompare,
} from "../state/mod.ts";
import { sourceIn, type TextForm, textOf } from "../topic/schema_parser.ts";
import { type SchemaBody, schemaBody } from "./bodies.ts";
import type { RegistryRequest } from "./request.ts";

const PROBLEMS_MAX = 20;

export class Candidate {
  readonly #request: RegistryRequest;
  readonly #registry: Registry;
  readonly #parsed: ParsedSchema;
  readonly #basis: ReadonlySet<unknown>;
  #hash: string | undefined;

  /** @param schema as it would be stored. */
  private constructor(
    request: RegistryRequest,
    registry: Registry,
    parsed: ParsedSchema,
    basis: ReadonlySet<unknown>,
    readonly body: SchemaBody,
    readonly schema: SubjectSchema,
  ) {
    this.#request = request;
    this.#registry = registry;
    this.#parsed = parsed;
    this.#basis = basis;
  }

  /** @throws {InvalidSchema} @throws {RegistryError} */
  static async of(request: RegistryRequest, registry: Registry, subject: string): Promise<Candidate> {
    const { deadline, services: { schemaParser } } = request;
    const [body, sent, basis] = await schemaParser.step(deadline, () => {
      const body = completed(schemaBody(request.body), registry, subject);
      const { schemaType, schema, references = [] } = body;
      const { metadata, ruleSet } = registry.mode(subject) === "IMPORT" ? body : contractOfNewVersion(registry, subject, body);
      const checked = references.map((reference) => checkedReference(request, registry, subject, reference));
      const sent = { subject, schemaType, schema, references: checked, metadata, ruleSet };
      return [body, sent, basisOf(registry, sent)] as const;
    });
    const parsed = await schemaParser.parse(registry, sent, deadline);
    const form = formOf(request, registry, subject);
    const references = form === "normalized" ? normalizedReferences(sent.references) : sent.references;
    const schema = { ...sent, references, schema: await schemaParser.step(deadline, () => textOf(parsed, form)) };
    // The stored text may be longer than the sent one, and must also be within the limit.
    sourceIn(registry, schema);
    return new Candidate(request, registry, parsed, basis, body, schema);
  }

  /** Returns false if a change since `of` may have outdated the results of this candidate. */
  isCurrent(registry: Registry): boolean {
    const basis = basisOf(registry, this.schema);
    return basis.size === this.#basis.size && [...basis].every((one) => this.#basis.has(one));
  }

  /** Returns the version that a lookup finds: with the metadata and rules as they were sent, or else as a new version would get them. */
  lookUp(versions: readonly SchemaVersion[]): Promise<SchemaVersion | undefined> {
    return this.#find(versions, [this.body, this.schema]);
  }

  /** Returns the version that makes a registration unnecessary. */
  registered(): Promise<SchemaVersion | undefined> {
    const { id, version } = this.body;
    const all = this.#registry.versions(this.schema.subject);
    const wantsLatest = version === -1 || Number(versionPropertyOf(this.body)) <= 0;
    const numbered = wantsLatest ? all.slice(-1) : all.filter((one) => (version ?? one.version) === one.version);
    const versions = numbered.filter((one) => (id ?? one.id) === one.id);
    // A version from before such a setting may lack what the setting adds.
    const hasAdditions = addsToContract(this.#registry.config(this.schema.subject));
    return hasAdditions ? this.#find(versions, [this.schema]) : this.lookUp(versions);
  }

  /** Tries one contract after the other. Prefers an identical version, then the one that the metadata names, or else the newest. */
  async #find(versions: readonly SchemaVersion[], contracts: readonly DataContract[]): Promise<SchemaVersion | undefined> {
    const { deadline, services: { schemaParser } } = this.#request;
    // With a higher number in its metadata, a client asks for a new version.
    const oldest = Number(versionPropertyOf(this.body)) || 0;
    const similar = oldest > 0 ? versions.filter((one) => one.version >= oldest) : versions.toReversed();
    for (const { metadata, ruleSet } of contracts) {
      const fingerprint = await schemaParser.step(deadline, () => fingerprintOf({ ...this.schema, metadata, ruleSet }));
      const identical = versions.findLast((one) => one.fingerprint === fingerprint);
      if (identical !== undefined) return identical;
      for (const version of similar) {
        const isEqual = await this.#hasSameText(version) &&
          await schemaParser.step(deadline, () => isSameContract({ metadata, ruleSet }, version));
        if (isEqual) return version;
      }
    }
    return undefined;
  }

  async #hasSameText(version: SchemaVersion): Promise<boolean> {
    const { deadline, services: { schemaParser } } = this.#request;
    const { subject, schemaType, schema, references } = this.schema;
    if (version.schemaType !== schemaType) return false;
    // Generated Java classes have their Avro schema with all types inline.
    const isInline = schemaType === "AVRO" && references.length === 0 && version.references.length > 0;
    if (!isInline && version.references.length !== references.length) return false;
    const form = formOf(this.#request, this.#registry, subject);
    const isSame = version.schema === schema ||
      await schemaParser.hashOfText(this.#registry, version, form, isInline, deadline) === (this.#hash ??= hashOf(schema));
    return isSame && (isInline || await schemaParser.step(deadline, () => this.#targetsOf(version) === this.#targetsOf(this.schema)));
  }

  /** Returns a text that is equal for schemas whose references name the same versions. */
  #targetsOf(schema: SubjectSchema): string {
    const targets = schema.references.map((one) => [one.name, this.#registry.resolve(one, schema)] as const);
    return sortedJson(targets.map(([name, target]) => [name, target?.subject, target?.version]).sort());
  }

  /**
   * Applies the rules for new schemas. A schema from another registry may break them, so a defect is accepted if the subject already has it.
   * @throws {InvalidSchema}
   */
  async validate(): Promise<void> {
    const [registry, { subject, references }] = [this.#registry, this.schema];
    const { deadline, services: { schemaParser } } = this.#request;
    if (registry.config(subject).validateNewSchemas === false) return;
    const deleted = references.find((reference) => registry.resolve(reference, this.schema)?.deleted);
    if (deleted !== undefined) {
      throw new InvalidSchema(
        `The reference "${deleted.name}" names a deleted version of subject "${deleted.subject}": use another version`,
      );
    }
    const defects = await schemaParser.step(deadline, () => this.#parsed.defects());
    if (defects.length === 0) return;
    const versions = registry.versions(subject, true);
    const latest = versions.findLast((one) => !one.deleted);
    const known = new Set(latest && await this.#use(latest, (parsed) => parsed.defects()));
    const defect = defects.find((one) => !known.has(one));
    if (defect === undefined) return;
    for (const version of versions) if (await this.#hasSameText(version)) return;
    throw new InvalidSchema(defect);
  }

  /** Returns the problems with the first of `earlier` that is incompatible at the subject's level. Each names a field and a rule. */
  async problemsWith(earlier: readonly SchemaVersion[]): Promise<readonly string[]> {
    const { deadline, services: { schemaParser } } = this.#request;
    const level = this.#registry.config(this.schema.subject).compatibilityLevel;
    // Normalizing can drop an Avro default, so only the text that would be stored counts.
    const isAsSent = this.schema.schema === this.#parsed.canonical;
    const parsed = isAsSent ? this.#parsed : await schemaParser.parse(this.#registry, this.schema, deadline);
    for (const version of versionsToCompare(this.#registry, this.schema, earlier)) {
      const problems = await this.#compare(parsed, version, level);
      if (problems.length > 0) return problems.slice(0, PROBLEMS_MAX);
    }
    return [];
  }

  async #compare(parsed: ParsedSchema, version: SchemaVersion, level: string): Promise<readonly string[]> {
    const [own, name] = ["the new schema", `version ${version.version}`];
    if (version.schemaType !== this.schema.schemaType) {
      return [`The new schema is ${this.schema.schemaType}, but ${name} is ${version.schemaType} (SCHEMA_TYPE_CHANGED)`];
    }
    const backward = (stored: ParsedSchema) => parsed.problemsReading(stored, { reader: own, writer: name });
    const forward = (stored: ParsedSchema) => stored.problemsReading(parsed, { reader: name, writer: own });
    const problems = [
      ...level.startsWith("FORWARD") ? [] : await this.#use(version, backward),
      ...level.startsWith("BACKWARD") ? [] : await this.#use(version, forward),
    ];
    return problems.map(({ path, message, rule }) => `${path}: ${message} (${rule})`);
  }

  #use<T>(version: SchemaVersion, work: (stored: ParsedSchema) => T): Promise<T> {
    const { deadline, services: { schemaParser } } = this.#request;
    return schemaParser.use(this.#registry, version, deadline, work).catch((error) => {
      throw error instanceof InvalidSchema
        ? new InvalidSchema(`Cannot compare it with version ${version.version}: ${error.message}`)
        : error;
    });
  }
}

/** Returns the stored values on which the checks of a schema depend. The registry replaces a value that changes. */
function basisOf(registry: Registry, schema: SubjectSchema): ReadonlySet<unknown> {
  const { subject, references } = schema;
  return new Set([
    registry.mode(subject),
    ...[subject, contextOf(subject), GLOBAL_CONTEXT].flatMap((name) => registry.ownConfig(name) ?? []),
    ...registry.versions(subject, true),
    ...references.map((reference) => registry.resolve(reference, schema)),
  ]);
}

const formOf = (request: RegistryRequest, registry: Registry, subject: string): TextForm =>
  request.flag("normalize") || registry.config(subject).normalize ? "normalized" : "canonical";

/** Fills in the schema of a body that changes only metadata or rules, and drops fields that stand for nothing. */
function completed(body: SchemaBody, registry: Registry, subject: string): SchemaBody {
  const isImport = registry.mode(subject) === "IMPORT";
  const latest = isImport ? undefined : registry.versions(subject).at(-1);
  const id = body.id === 0 && !isImport ? undefined : body.id;
  // The free edition of Confluent's registry drops rule sets, so its schemas lack the empty one that a client may send.
  const isNeedless = body.ruleSet !== undefined && Object.keys(body.ruleSet).length === 0 && !isImport && latest?.ruleSet === undefined;
  const ruleSet = isNeedless ? undefined : body.ruleSet;
  if (body.schema !== "") return { ...body, id, ruleSet };
  if (latest === undefined || (body.metadata ?? body.ruleSet) === undefined) {
    throw new InvalidSchema('The field "schema" is empty. Leave it out only to change the metadata or rules of an existing subject');
  }
  return { ...body, id, ruleSet, schema: latest.schema, schemaType: latest.schemaType, references: [...latest.references] };
}

/** Returns the references in the order of Confluent's registry. The GUID depends on it. */
function normalizedReferences(references: readonly SchemaReference[]): readonly SchemaReference[] {
  const distinct = new Map(references.map((one) => [sortedJson(one), one])).values();
  return [...distinct].sort((a, b) => a.subject === b.subject ? a.version - b.version : a.subject < b.subject ? -1 : 1);
}

/** Checks that the caller may read a reference, and replaces version -1 with the latest one. */
function checkedReference({ access }: RegistryRequest, registry: Registry, parent: string, reference: SchemaReference): SchemaReference {
  const name = referencedName(reference.subject, parent);
  const version = reference.version === -1 ? registry.versions(name).at(-1)?.version ?? -1 : reference.version;
  access.checkVersion(registry, name, version);
  if (registry.version(name, version) !== undefined) return { ...reference, version };
  throw new InvalidSchema(`The reference "${reference.name}" names version ${version} of subject "${name}": register that version first`);
}
