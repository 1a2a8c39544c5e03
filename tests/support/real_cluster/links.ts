/**
 * A TCP proxy between two nodes that can delay all data, or stop the data in one direction, like a firewall rule or a broken switch. Nothing is lost: TCP would send the
 * stopped data again, so the proxy passes it on when the fault ends.
 */
import { createServer, type Server, Socket } from "node:net";
import { lasts } from "../wait.ts";

/** `there`: from the node that opened the connection to the other one. `back`: the opposite. */
export type Direction = "there" | "back";

const SMALL_BYTES_MAX = 4_000;

interface Connection {
  readonly client: Socket;
  readonly server: Socket;
  /** Whether the connection was opened during the fault. It then passes nothing, because TCP needs both directions to open a connection. */
  readonly isStuck: boolean;
}

export class Link {
  readonly port: number;
  readonly #listener: Server;
  readonly #target: number;
  readonly #connections = new Set<Connection>();
  /** Time for which the proxy holds the data of each direction. */
  delayMs = 0;
  #stopped: Direction | null = null;
  /** The direction in which a large chunk blocks its connection, as with a wrong MTU. */
  #withoutLarge: Direction | null = null;
  /** Runs when the fault ends. */
  #atEnd: (() => void)[] = [];

  private constructor(listener: Server, port: number, target: number) {
    this.port = port;
    this.#listener = listener;
    this.#target = target;
    listener.on("connection", (client: Socket) => this.#accept(client));
  }

  /** @param target port of the node to which connections lead. */
  static async listen(target: number): Promise<Link> {
    const listener = createServer({ noDelay: true });
    const listening = Promise.withResolvers<void>();
    listener.listen(0, "127.0.0.1", listening.resolve);
    await listening.promise;
    return new Link(listener, (listener.address() as { readonly port: number }).port, target);
  }

  stop(direction: Direction): void {
    this.#stopped = direction;
  }

  dropLarge(direction: Direction): void {
    this.#withoutLarge = direction;
  }

  heal(): void {
    this.#stopped = this.#withoutLarge = null;
    for (const resume of this.#atEnd.splice(0)) resume();
  }

  close(): void {
    this.#listener.close();
    this.heal();
    for (const { client, server } of this.#connections) for (const socket of [client, server]) socket.destroy();
  }

  #accept(client: Socket): void {
    const server = new Socket();
    const connection = { client, server, isStuck: this.#stopped !== null };
    this.#connections.add(connection);
    client.on("error", () => {}); // "close" follows
    server.on("error", () => {});
    if (connection.isStuck) {
      client.on("close", () => this.#connections.delete(connection));
      return void this.#atEnd.push(() => client.resetAndDestroy());
    }
    server.setNoDelay(true);
    server.connect(this.#target, "127.0.0.1");
    this.#pass(connection, client, server, "there");
    this.#pass(connection, server, client, "back");
  }

  #pass(connection: Connection, from: Socket, to: Socket, direction: Direction): void {
    let passed: Promise<unknown> = Promise.resolve();
    const inOrder = (run: () => void): void => {
      passed = Promise.all([passed, this.delayMs > 0 && lasts(this.delayMs)]).then(() => this.#whenOpen(direction, run));
    };
    from.on("data", (chunk: Buffer) => {
      if (this.delayMs === 0) from.pause(); // A slow link carries many chunks at once.
      if (this.#withoutLarge === direction && chunk.length > SMALL_BYTES_MAX) {
        passed = Promise.all([passed, new Promise<void>((resolve) => this.#atEnd.push(resolve))]);
      }
      inOrder(() => to.write(chunk, () => from.resume()));
    });
    from.on("close", () =>
      inOrder(() => {
        to.destroy();
        this.#connections.delete(connection);
      }));
  }

  #whenOpen(direction: Direction, run: () => void): void {
    if (this.#stopped === direction) this.#atEnd.push(run);
    else run();
  }
}
