/** Keeps the Produce requests of each connection in order, if some of them must wait before their records are appended. */
import type { ConnectionInfo, RequestContext } from "../handler.ts";

export class AppendOrder {
  /** For each connection, a promise that resolves once its latest waiting request has been appended. */
  readonly #appending = new WeakMap<ConnectionInfo, Promise<void>>();

  isIdle({ connection }: RequestContext): boolean {
    return !this.#appending.has(connection);
  }

  /**
   * Waits for the earlier requests of the connection, then for `prepare`, and then calls `append`.
   * @param append must append the records before its first `await`.
   * @param cleanUp runs before the next request continues, also after an error.
   */
  async later<Prepared, Response>(
    { connection, bufferRef }: RequestContext,
    prepare: () => Promise<Prepared>,
    append: (prepared: Prepared) => Response | Promise<Response>,
    cleanUp?: () => void,
  ): Promise<Response> {
    const earlier = this.#appending.get(connection);
    const { promise: appended, resolve } = Promise.withResolvers<void>();
    this.#appending.set(connection, appended);
    bufferRef.retain();
    try {
      await earlier;
      return append(await prepare());
    } finally {
      cleanUp?.();
      if (this.#appending.get(connection) === appended) this.#appending.delete(connection);
      resolve();
      bufferRef.release();
    }
  }
}
