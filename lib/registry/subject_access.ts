/**
 * The access rules of subjects. Kafka's ACLs have no resource type for them, so `orders-key` and `orders-value` count as the topic `orders`,
 * and any other subject as a topic with its own name.
 */
import type { Authorizer, Caller } from "../broker/mod.ts";
import type { AclOperation } from "../protocol/mod.ts";
import { isContext, type Registry, RegistryError, type SchemaVersion, topicOfSubject } from "./state/mod.ts";

export class SubjectAccess {
  readonly #authorizer: Authorizer;
  readonly #caller: Caller;

  constructor(authorizer: Authorizer, caller: Caller) {
    this.#authorizer = authorizer;
    this.#caller = caller;
  }

  /** @param name a subject, or a context, which counts as the cluster. @throws {RegistryError} */
  check(operation: AclOperation, name: string): void {
    const topic = isContext(name) ? undefined : topicOfSubject(name);
    if (this.#authorizer.allows(this.#caller, operation, topic === undefined ? "cluster" : "topic", topic)) return;
    const resource = topic === undefined ? "the cluster" : `topic "${topic}", which covers subject "${name}"`;
    const advice = 'ask an administrator for an ACL. "barnabas acl check" explains the decision';
    throw new RegistryError("not-authorized", `${this.#caller.principal} lacks the permission "${operation}" on ${resource}: ${advice}`);
  }

  maySee(subject: string): boolean {
    return this.#authorizer.allowsQuietly(this.#caller, "describe", "topic", topicOfSubject(subject));
  }

  /** Returns whether the caller may see the subject of one of the versions, or of a schema that needs one of them as a reference. */
  mayRead(registry: Registry, versions: readonly SchemaVersion[]): boolean {
    const found = new Set(versions);
    for (const version of found) {
      if (this.maySee(version.subject)) return true;
      for (const referrer of registry.referrers(version)) found.add(referrer);
    }
    return false;
  }

  /**
   * Checks that the caller may read a version. The error does not reveal whether the version exists.
   * @param named the name in the request, which may be an alias or lack the context. @throws {RegistryError}
   */
  checkVersion(registry: Registry, subject: string, version: number | "latest", named = subject): void {
    const found = version === "latest" ? undefined : registry.version(subject, version);
    const isReferenced = found !== undefined && this.#authorizer.isOn && this.mayRead(registry, registry.referrers(found));
    if (!isReferenced) { for (const name of new Set([named, subject])) this.check("describe", name); }
  }

  /** Checks that the caller may read the schema of an id. @param versions at least one. @throws {RegistryError} */
  checkId(registry: Registry, versions: readonly SchemaVersion[]): void {
    const { id, subject } = versions[0]!;
    // The second check writes the audit line. The message must not name the subject.
    if (this.mayRead(registry, versions) || this.#authorizer.allows(this.#caller, "describe", "topic", topicOfSubject(subject))) return;
    throw new RegistryError("not-authorized", `${this.#caller.principal} may not "describe" any topic whose subject has schema ${id}`);
  }
}
