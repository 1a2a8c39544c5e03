/** Knows the user, and decides which actions the console offers. The node enforces the rules in any case. */
import { computed, signal } from "@preact/signals";
import { api, isLoginRejected, type Responses } from "./api.ts";

export type Operation = Responses.Permissions["operations"][number][number];
export type ResourceType = "topic" | "group" | "transactional-id" | "cluster";

export type Me = Responses.Me;

interface Resource {
  readonly type: ResourceType;
  readonly name?: string | undefined;
}

const CHANGES: readonly Operation[] = ["write", "create", "delete", "alter", "alter-configs"];
/** Short, so that the console soon reports a node that hangs. */
const ME_MS = 10_000;
const RESOURCES_PER_REQUEST = 500;
/** The navigation needs these before the first view appears. */
const GENERAL: readonly Resource[] = [{ type: "cluster" }, { type: "topic" }, { type: "group" }, { type: "transactional-id" }];

export const me = signal<Me | null>(null);
export const isReadOnly = computed(() => me.value?.isReadOnly ?? false);

/** Allowed operations by resource. Each `loadMe` keeps only the resources that views have used since the previous one. */
const granted = signal<ReadonlyMap<string, readonly Operation[]>>(new Map());
const used = new Map<string, Resource>();
/** Resources for the next request. All components of one rendering share that request. */
const missing: Resource[] = [];

const keyOf = ({ type, name }: Resource): string => name === undefined || type === "cluster" ? type : `${type}:${name}`;

/** Returns whether the ACLs allow an operation. Without a name: whether they allow it on some resource of the type. */
export function isGranted(operation: Operation, type: ResourceType, name?: string): boolean {
  if (me.value?.isUnrestricted ?? true) return me.value !== null;
  const resource = { type, name: type === "cluster" ? undefined : name };
  const key = keyOf(resource);
  const operations = granted.value.get(key);
  if (operations === undefined && !used.has(key) && missing.push(resource) === 1) queueMicrotask(loadMissing);
  used.set(key, resource);
  return operations?.includes(operation) ?? false;
}

/**
 * Returns whether the ACLs and the read-only mode allow an operation. Call it while rendering: the component renders again when the answer
 * arrives. A change that needs only `read`, such as a reset of offsets, must also check `isReadOnly`.
 */
export const may = (operation: Operation, type: ResourceType, name?: string): boolean =>
  !(isReadOnly.value && CHANGES.includes(operation)) && isGranted(operation, type, name);

/** Loads the user and the permissions again. @throws {ApiError} */
export async function loadMe(signal: AbortSignal): Promise<Me> {
  const loaded = await api<Me>("GET", ["me"], { signal: AbortSignal.any([signal, AbortSignal.timeout(ME_MS)]) });
  if (!loaded.isUnrestricted) {
    const permissions = await permissionsOf([...GENERAL, ...used.values()], signal);
    // The new value renders all components again, and they mark their resources as used.
    used.clear();
    granted.value = new Map(permissions);
  }
  if (JSON.stringify(loaded) !== JSON.stringify(me.peek())) me.value = loaded;
  isLoginRejected.value = false;
  return loaded;
}

function loadMissing(): void {
  permissionsOf(missing.splice(0)).then(
    (permissions) => granted.value = new Map([...granted.peek(), ...permissions]),
    // The next `loadMe` asks again, and shows its error.
    (error) => console.warn("Cannot load the permissions", error),
  );
}

async function permissionsOf(resources: readonly Resource[], signal?: AbortSignal) {
  const all: (readonly Operation[])[] = [];
  for (let at = 0; at < resources.length; at += RESOURCES_PER_REQUEST) {
    const body = { resources: resources.slice(at, at + RESOURCES_PER_REQUEST) };
    all.push(...(await api<Responses.Permissions>("POST", ["me", "permissions"], { body, signal })).operations);
  }
  return resources.map((resource, at) => [keyOf(resource), all[at]!] as const);
}
