/**
 * Assertions of the Raft core. If one fails, the code that runs the core stops the node.
 * `InvariantBroken` duplicates a class in `io/errors.ts`, because this module must not import `io`.
 */
export class InvariantBroken extends Error {
  override readonly name = "InvariantBroken";
}

/** Throws unless `condition` is true. @param why Reason why the condition must be true. @throws {InvariantBroken} */
export function invariant(condition: unknown, why: string): asserts condition {
  if (!condition) broken(why);
}

/**
 * Always throws. On hot paths, call this function inside an `if` instead of `invariant()`, so that the message is built only for a failure.
 * @throws {InvariantBroken}
 */
export function broken(why: string): never {
  throw new InvariantBroken(`Invariant broken: ${why}`);
}
