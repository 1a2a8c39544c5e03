/**
 * Assertions. A failed assertion stops the node, so input from a client, another node or a disk must never be able to fail one.
 */

/** A bug in Barnabas. Stops the node: code that catches this error must not continue. */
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
