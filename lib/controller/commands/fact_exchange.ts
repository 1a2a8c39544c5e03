/**
 * Lets a node request the facts for a diagnosis from the other nodes. Uses the connections for commands, but needs no Raft leader. The
 * content of the facts is defined in `diagnosis/facts`.
 */
import { type Deadline, DeadlineExceeded, type Io, stopIfBroken } from "../../io/mod.ts";
import type { IncomingConnection, OutgoingConnection } from "../../peers/mod.ts";
import { Facts } from "./messages.ts";

/** The facts of a node with the version of its program, or the reason why they are missing. */
export type FactsAnswer = { readonly version: string; readonly json: string } | { readonly failure: string };

export class FactExchange {
  readonly #io: Io;
  readonly #connections: ReadonlyMap<number, OutgoingConnection>;
  #read: () => Promise<FactsAnswer> = () => Promise.resolve({ failure: "it is starting" });

  /** @param connections one connection to each other node, by its id. */
  constructor(io: Io, connections: ReadonlyMap<number, OutgoingConnection>) {
    this.#io = io;
    this.#connections = connections;
  }

  /** Ids of the other nodes. */
  get others(): readonly number[] {
    return [...this.#connections.keys()];
  }

  /** Sets the function that returns the facts of this node. */
  serve(read: () => Promise<FactsAnswer>): void {
    this.#read = read;
  }

  async ask(node: number, deadline: Deadline): Promise<FactsAnswer> {
    const connection = this.#connections.get(node);
    if (connection === undefined) return { failure: "it is not in the list of nodes" };
    const { host, port } = connection.address;
    const failed = (why: string) => ({ failure: `${host}:${port}: ${why}` });
    if (!connection.isOpen) return failed(connection.problem ?? "not connected yet");
    try {
      return await this.#io.deadlines.call<FactsAnswer>(deadline, `node ${node}`, (resolver) => {
        connection.request(
          Facts,
          {},
          ({ failure, version, json }) =>
            resolver.resolve(failure === null ? { version, json: new TextDecoder().decode(json) } : failed(failure)),
          () => resolver.resolve(failed("the connection was lost")),
        );
      });
    } catch (error) {
      if (!(error instanceof DeadlineExceeded)) throw error;
      return failed(`no response within ${Math.round(error.budgetMs)} ms`);
    }
  }

  /** Responds to the request of another node. */
  async answer(connection: IncomingConnection, correlationId: number): Promise<void> {
    const answer = await this.#read().catch((error: unknown) => {
      stopIfBroken(this.#io, error);
      return { failure: `it cannot collect its facts: ${error}` };
    });
    const { failure, version, json } = { failure: null, version: "", json: "", ...answer };
    connection.respond(Facts, correlationId, { failure, version, json: new TextEncoder().encode(json) });
  }
}
