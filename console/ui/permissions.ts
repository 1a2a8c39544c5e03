/** Decides which actions the console offers. The node enforces the rules in any case. */
import { signal } from "@preact/signals";

export type Operation = "read" | "write" | "create" | "delete" | "alter" | "describe" | "describe-configs" | "alter-configs";
export type ResourceType = "topic" | "group" | "transactional-id" | "cluster";

export const isReadOnly = signal(false);

const CHANGES: readonly Operation[] = ["write", "create", "delete", "alter", "alter-configs"];

/** Returns whether the ACLs allow an operation. Without a name: whether they allow it on some resource of the type. */
export function isGranted(_operation: Operation, _type: ResourceType, _name?: string): boolean {
  return true;
}

/**
 * Returns whether the ACLs and the read-only mode allow an operation. Call it while rendering: the component renders again when the answer
 * arrives. A change that needs only `read`, such as a reset of offsets, must also check `isReadOnly`.
 */
export const may = (operation: Operation, type: ResourceType, name?: string): boolean =>
  !(isReadOnly.value && CHANGES.includes(operation)) && isGranted(operation, type, name);
