/** The users, ACLs and quotas of the metadata, with indexes for the checks of each request. Changes only through `replay`. */
import { type Acl, type ResourceType, WILDCARD } from "../../protocol/mod.ts";
import { type AccessImage, type AccessRecord, entityKey } from "./types.ts";

type Writable<T> = T extends ReadonlyMap<infer Key, infer Value> ? Map<Key, Value> : never;

export class AccessState implements AccessImage {
  revision = 0;
  /** The latest record of each entry, by `keyOf`. Contains no removals. */
  readonly records = new Map<string, AccessRecord>();
  readonly users: Writable<AccessImage["users"]> = new Map();
  readonly quotas: Writable<AccessImage["quotas"]> = new Map();
  /** ACLs by `patternKey`, and then by `keyOf`. Contains no empty maps. */
  readonly #acls = new Map<string, Map<string, Acl>>();
  /** Lengths of all prefixed patterns so far. A lookup tries only these. */
  readonly #prefixLengths = new Set<number>();

  get hasFirstUser(): boolean {
    return this.records.has(keyOf({ type: "firstUserCreated" }));
  }

  *acls(): Iterable<Acl> {
    for (const ofPattern of this.#acls.values()) yield* ofPattern.values();
  }

  aclsOf(type: ResourceType, name: string): readonly Acl[] {
    const found: Acl[] = [];
    const add = (patternType: Acl["patternType"], pattern: string): void => {
      this.#acls.get(patternKey(type, patternType, pattern))?.forEach((acl) => found.push(acl));
    };
    add("literal", name);
    if (name !== WILDCARD) add("literal", WILDCARD);
    for (const length of this.#prefixLengths) if (length <= name.length) add("prefixed", name.slice(0, length));
    return found;
  }

  replay(record: AccessRecord): void {
    this.revision++;
    const key = keyOf(record);
    if (isRemoval(record)) this.records.delete(key);
    else this.records.set(key, record);
    if (record.type === "aclChanged") this.#changeAcl(key, record.acl, record.isPresent);
    else if (record.type === "credentialChanged") {
      const credentials = withField(this.users.get(record.user), record.mechanism, record.credential);
      if (credentials === null) this.users.delete(record.user);
      else this.users.set(record.user, credentials);
    } else if (record.type === "quotaChanged") {
      const { entity } = record;
      const values = withField(this.quotas.get(entityKey(entity))?.values, record.key, record.value);
      if (values === null) this.quotas.delete(entityKey(entity));
      else this.quotas.set(entityKey(entity), { entity, values });
    }
  }

  clone(): AccessState {
    const copy = new AccessState();
    for (const record of this.records.values()) copy.replay(record);
    return copy;
  }

  #changeAcl(key: string, acl: Acl, isPresent: boolean): void {
    const pattern = patternKey(acl.resourceType, acl.patternType, acl.resourceName);
    const acls = this.#acls.get(pattern) ?? new Map<string, Acl>();
    if (isPresent) acls.set(key, acl);
    else acls.delete(key);
    if (acls.size === 0) this.#acls.delete(pattern);
    else this.#acls.set(pattern, acls);
    if (acl.patternType === "prefixed") this.#prefixLengths.add(acl.resourceName.length);
  }
}

const patternKey = (type: ResourceType, patternType: Acl["patternType"], name: string): string => `${type} ${patternType} ${name}`;

/** Returns a copy with one field set or removed. Returns null if no field is left. */
function withField<Key extends string, Value>(fields: Partial<Record<Key, Value>> | undefined, key: Key, value: Value | null) {
  const copy: Partial<Record<Key, Value>> = { ...fields };
  if (value === null) delete copy[key];
  else copy[key] = value;
  return Object.keys(copy).length === 0 ? null : copy;
}

/** Returns the identity of the entry that a record sets or removes. */
export function keyOf(record: AccessRecord): string {
  switch (record.type) {
    case "aclChanged": {
      const { resourceType, patternType, resourceName, principal, host, operation, permission } = record.acl;
      return JSON.stringify([resourceType, patternType, resourceName, principal, host, operation, permission]);
    }
    case "credentialChanged":
      return `${record.mechanism} ${record.user}`;
    case "quotaChanged":
      return `${record.key} ${entityKey(record.entity)}`;
    case "firstUserCreated":
      return record.type;
  }
}

export const isRemoval = (record: AccessRecord): boolean =>
  record.type === "aclChanged"
    ? !record.isPresent
    : record.type === "credentialChanged"
    ? record.credential === null
    : record.type === "quotaChanged" && record.value === null;
