/**
 * Assertions for the Raft code. A failed assertion stops the node.
 * `io/errors.ts` has its own `InvariantBroken` class, which cannot be used here because `raft` must not import `io`.
 */
export class InvariantBroken extends Error {
  override readonly name = "InvariantBroken";
}

/** Throws unless `condition` is true. @param why Reason why the condition must be true. @throws {InvariantBroken} */
export function invariant(condition: unknown, why: string): asserts condition {
  if (!condition) broken(why);
}

/**
 * Reports a failed assertion. Hot paths use `if (…) broken(…)` instead of `invariant()`, to avoid building the message on every call.
 * @throws {InvariantBroken} always.
 */
export function broken(why: string): never {
  throw new InvariantBroken(`Invariant broken: ${why}`);
}
