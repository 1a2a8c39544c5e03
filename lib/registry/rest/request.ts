/** A request of Confluent's REST API, and the form of a route. Unlike the `/v1` API, this one ignores unknown parameters. */
import type { HonoRequest } from "hono";
import type { Call } from "../../broker/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import type { AclOperation, NodeId } from "../../protocol/mod.ts";
import {
  referencedName,
  type Registry,
  type RegistryDecision,
  RegistryError,
  SCHEMA_ID_MAX,
  storedName,
  type VersionName,
} from "../state/mod.ts";
import type { RegistryServices } from "../services.ts";
import { SubjectAccess } from "../subject_access.ts";
import { schemaWriter } from "../topic/schema_topic.ts";

export interface Route {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  readonly path: string;
  /**
   * The permission that the caller needs for the subject in the path, or for the cluster if the path has none. With `in-handler`, the
   * handler filters or checks its result.
   */
  readonly access: AclOperation | "in-handler" | "everyone";
  /** Returns a `Response`, or its JSON body. May run again after a failover. */
  readonly handle: (request: RegistryRequest) => unknown;
}

/** The request must run on the leader of `_schemas`. */
export class OnWriter extends Error {
  constructor(readonly node: NodeId) {
    super(`Node ${node} changes the schemas now: retry in a moment`);
  }
}

export class RegistryRequest {
  readonly access: SubjectAccess;
  readonly deadline: Deadline;
  /** Whether the handler has tried to change the registry. */
  isChange = false;

  /** @param body text of the body, or empty. */
  constructor(readonly services: RegistryServices, readonly http: HonoRequest<string>, readonly body: string, readonly call: Call) {
    this.access = new SubjectAccess(services.authorizer, call.caller);
    this.deadline = call.deadline;
  }

  /** The prefix of the context in the base URL `/contexts/NAME`. Empty for the default context. */
  get context(): string {
    const name = (this.http.param("context") ?? "").replace(/^:?\.?|:$/g, "");
    if (name.includes(":")) throw new RegistryError("invalid-request", `The context "${name}" has a colon: remove it`);
    return storedName(`:.${name}:`);
  }

  /** The subject in the path, or else the context. */
  get subject(): string {
    return this.qualified(this.http.param("subject") ?? "");
  }

  /** Puts a name without a context into that of the base URL. A context may lack its last colon. */
  qualified(name: string): string {
    return referencedName(/^:\.[^:]*$/.test(name) ? `${name}:` : name, this.context);
  }

  /** Returns the subject in the path, or the target if it is an alias. The caller needs the permission for both. */
  target(registry: Registry, operation: AclOperation): string {
    const target = registry.aliased(this.subject);
    if (target !== this.subject) this.access.check(operation, target);
    return target;
  }

  get version(): VersionName {
    const text = this.http.param("version")!.trim().toLowerCase();
    if (text === "latest" || text === "-1") return "latest";
    if (/^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= SCHEMA_ID_MAX) return Number(text);
    throw new RegistryError("invalid-version", `"${text}" is not a valid version: accepted are 1 to ${SCHEMA_ID_MAX}, and "latest"`);
  }

  flag(name: string): boolean {
    return this.choice(name, ["false", "true"]) === "true";
  }

  /** Returns a parameter that has one of these values. The first one is its default. */
  choice(name: string, values: readonly string[]): string {
    const text = this.http.query(name)?.trim().toLowerCase() || values[0]!;
    if (values.includes(text)) return text;
    throw new RegistryError("invalid-request", `The parameter "${name}" must be one of ${values.join(", ")}`);
  }

  /** Applies the parameters `offset` and `limit`. A limit below 1 means all. */
  page<T>(items: readonly T[]): readonly T[] {
    const [offset, limit] = [Number(this.http.query("offset") || 0), Number(this.http.query("limit") || -1)];
    if (Number.isInteger(offset) && offset >= 0 && Number.isInteger(limit)) {
      return items.slice(offset, limit < 1 ? undefined : offset + limit);
    }
    throw new RegistryError("invalid-request", 'The parameters "offset" and "limit" must be whole numbers');
  }

  /** Applies the parameters `deleted` and `deletedOnly`. */
  listed<T extends { readonly deleted: boolean }>(items: readonly T[]): readonly T[] {
    const isDeletedOnly = this.flag("deletedOnly");
    return !isDeletedOnly && this.flag("deleted") ? items : items.filter(({ deleted }) => deleted === isDeletedOnly);
  }

  registry(): Promise<Registry> {
    return this.services.schemas.current(this.deadline);
  }

  /** @throws {OnWriter} */
  async requireWriter(): Promise<void> {
    this.isChange = true;
    const writer = await schemaWriter(this.services, this.deadline);
    if (writer !== this.services.nodeId) throw new OnWriter(writer);
  }

  /** @throws {OnWriter} */
  async change<T>(decide: (registry: Registry) => RegistryDecision<T> | Promise<RegistryDecision<T>>): Promise<T> {
    await this.requireWriter();
    return await this.services.schemas.change(this.deadline, this.call.caller.principal, decide);
  }
}
