/** A client of Confluent's REST API, which the schema registries of Barnabas and of other vendors serve. */
import {
  InvalidSchema,
  loadFormat,
  type ParsedSchema,
  REFERENCES_MAX,
  type Schema,
  SCHEMA_TYPES,
  type SchemaId,
  type SchemaReference,
  sourceOf,
} from "../../formats/mod.ts";
import { confirm } from "../framework/confirm.ts";
import { sendOverKafka } from "../http/over_kafka.ts";
import { givenUrl, type HttpChange, jsonIn, LOGIN_ADVICE, sendToUrl } from "../http/url.ts";
import type { Context } from "../framework/context.ts";
import { causeOf } from "../framework/errors.ts";
import { CommandFailed, ExitCode, UsageError } from "../framework/exit.ts";

export const REGISTRY_FLAG = {
  type: "string",
  value: "URL",
  help:
    "URL or HOST:PORT of a schema registry, or several with commas; default BARNABAS_SCHEMA_REGISTRY_URL, schema.registry.url of the profile, or the registry of the cluster",
} as const;

export interface SubjectVersion extends Schema {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
}

/** Error codes of the API that commands handle. */
export const RegistryCode = {
  unknownSubject: 40401,
  unknownVersion: 40402,
  unknownSchema: 40403,
  subjectDeleted: 40404,
  versionDeleted: 40406,
} as const;

/** An error response of the registry. */
export class RegistryRefused extends CommandFailed {
  constructor(readonly code: number, message: string) {
    super(message);
  }
}

/** Returns a handler for `catch` that turns the responses with these error codes into null. */
export const nullFor = (...codes: readonly number[]) => (error: unknown): null => {
  if (error instanceof RegistryRefused && codes.includes(error.code)) return null;
  throw error;
};

/** Returns a subject as part of a path. @throws {UsageError} */
export function inPath(subject: string): string {
  // A URL drops these segments, so the request would concern the whole registry.
  if (/^\.{0,2}$/.test(subject)) throw new UsageError(`Invalid subject "${subject}": choose another name`);
  return encodeURIComponent(subject);
}

/** Splits SUBJECT[:VERSION]. */
export function parseSubjectVersion(text: string): readonly [subject: string, version: number | null] {
  const [, subject = text, version = "latest"] = /^(.+):(\d+|latest)$/s.exec(text) ?? [];
  return [subject, version === "latest" ? null : Number(version)];
}

export class RegistryClient {
  readonly #context: Context;
  /** Empty for the registry of the cluster at the bootstrap address. */
  readonly #urls: readonly string[];

  /** @param address the value of --registry. */
  constructor(context: Context, address: string | null) {
    const { clientOptions, registryLogin } = context;
    this.#context = registryLogin ? { ...context, clientOptions: { ...clientOptions, sasl: registryLogin } } : context;
    this.#urls = (address ?? context.addresses.registryUrl)?.split(",").map((one) => givenUrl(context, one.trim(), "--registry")) ?? [];
  }

  /** Asks for a confirmation that names this registry, or its cluster. */
  confirm(what: string): Promise<void> {
    return confirm(this.#context, what, this.#urls.length === 0 ? undefined : () => `Schema registry at ${this.#urls.join(", ")}`);
  }

  /** Returns the JSON of a response. @param field a field that the expected response has. @throws {CommandFailed} */
  async request<T>(path: string, field: keyof T & string | null, change?: HttpChange): Promise<T> {
    const { url, status, text } = await this.#send(path, change);
    const json = jsonIn<Record<string, unknown>>(text);
    if (status === 200 && json !== null && (field === null || json[field] !== undefined)) return json as T;
    if (status === 401) throw new CommandFailed(`The schema registry at "${url}" needs a valid login: ${LOGIN_ADVICE}`);
    if (typeof json?.["error_code"] === "number") throw new RegistryRefused(json["error_code"], String(json["message"]));
    throw new CommandFailed(`"${url}" answers ${status}, but not like a schema registry: set the address with --registry`);
  }

  /** Sends a request to one URL after the other, until one responds. */
  async #send(path: string, change: HttpChange | undefined) {
    if (this.#urls.length === 0) {
      return { url: this.#context.clients.bootstrap, ...await sendOverKafka(this.#context, "registry", path, change) };
    }
    const failures: string[] = [];
    for (const url of this.#urls) {
      try {
        return { url, ...await sendToUrl(this.#context, url + path, this.#context.clients.timeoutMs, change) };
      } catch (error) {
        failures.push(`"${url}": ${causeOf(error)}`);
      }
    }
    const advice = `Start the broker with --schema-registry, or set the address with --registry. For TLS, ${LOGIN_ADVICE}`;
    throw new CommandFailed(`Cannot reach the schema registry at ${failures.join(", ")}. ${advice}`, ExitCode.unreachable);
  }

  async subjects(withDeleted = false): Promise<readonly string[]> {
    return (await this.request<string[]>(`/subjects?deleted=${withDeleted}`, "length")).sort();
  }

  /** Returns the settings in effect. @param subject null for the whole registry. */
  settings(subject: string | null): Promise<{ readonly compatibilityLevel?: string; readonly alias?: string }> {
    return this.request(`/config${subject === null ? "" : `/${inPath(subject)}`}?defaultToGlobal=true`, null);
  }

  /** @param version null for the latest one. */
  version(subject: string, version: number | null, withDeleted = false): Promise<SubjectVersion> {
    return this.#schema(`/subjects/${inPath(subject)}/versions/${version ?? "latest"}?deleted=${withDeleted}`);
  }

  /** @param subject chooses the context, if several have the id. */
  withId(id: SchemaId, subject = ""): Promise<Schema & { readonly subject?: string }> {
    // The response for a GUID has no subject, so each reference must name its context.
    const path = typeof id === "number" ? `ids/${id}?` : `guids/${id}?referenceFormat=qualified&`;
    return this.#schema(`/schemas/${path}subject=${encodeURIComponent(subject)}`);
  }

  async #schema<S extends Schema>(path: string): Promise<S> {
    const found = await this.request<S>(path, "schema");
    return { ...found, schemaType: found.schemaType ?? "AVRO", references: found.references ?? [] };
  }

  /** Fetches the references of a schema, and parses it. @throws {InvalidSchema} @throws {CommandFailed} */
  async parse(root: Schema & { readonly subject?: string }): Promise<ParsedSchema> {
    if (!SCHEMA_TYPES.includes(root.schemaType)) throw new InvalidSchema(`The schema type ${root.schemaType} is not supported`);
    const fetched = new Map<string, SubjectVersion>();
    // Visits the references in the order of `sourceOf`, because the first one with a name counts.
    const visit = async (references: readonly SchemaReference[], parent = ""): Promise<void> => {
      for (const { name, subject, version } of references) {
        if (fetched.has(name) || fetched.size === REFERENCES_MAX) continue;
        const qualified = CONTEXT.test(subject) ? subject : (CONTEXT.exec(parent)?.[0] ?? "") + subject;
        const found = await this.version(qualified, version, true);
        fetched.set(name, found);
        await visit(found.references, found.subject);
      }
    };
    await visit(root.references, root.subject);
    return (await loadFormat(root.schemaType))(sourceOf<Schema>(root, ({ name }) => fetched.get(name)));
  }
}

/** The prefix of a subject in a context. A reference without one stays in the context of its schema. */
const CONTEXT = /^:\.[^:]*:/;
