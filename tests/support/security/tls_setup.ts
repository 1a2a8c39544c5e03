/** The real machine, temporary files and connections for the tests of TLS. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Address, Io, Socket, SocketHandler, TlsClient } from "../../../lib/io/mod.ts";
import { createRealIo } from "../../../lib/io/real/mod.ts";

export const io: Io = createRealIo({
  onFatal: (_code, why) => {
    throw new Error(why);
  },
});
export const soon = () => io.deadlines.in("test", 30_000);
export const LOOPBACK = { host: "127.0.0.1", port: 0 };

const closers: (() => unknown)[] = [];
export const atEnd = (close: () => unknown): void => void closers.push(close);
/** For `afterEach`. */
export async function closeAll(): Promise<void> {
  for (const close of closers.splice(0).reverse()) await close();
}

export function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "barnabas-tls-"));
  atEnd(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** One end of a connection. */
export class End implements SocketHandler {
  readonly chunks: Uint8Array[] = [];
  receivedBytes = 0;
  onDrain: () => void = () => {};
  readonly #closed = Promise.withResolvers<Error | null>();
  readonly closed = this.#closed.promise;
  #onChange: () => void = () => {};

  constructor(readonly socket: Socket) {
    atEnd(() => socket.destroy());
  }
  onData(chunk: Uint8Array): void {
    this.chunks.push(chunk.slice());
    this.receivedBytes += chunk.length;
    this.#onChange();
  }
  onClose(error: Error | null): void {
    this.#closed.resolve(error);
  }
  get text(): string {
    return Buffer.concat(this.chunks).toString("latin1");
  }
  /** Resolves to true when the condition holds, or to false if the connection closes first. */
  until(condition: () => boolean): Promise<boolean> {
    return new Promise((resolve) => {
      (this.#onChange = () => void (condition() && resolve(true)))();
      void this.closed.then(() => resolve(false));
    });
  }
  /** Sends a message, and returns whether a reply arrives. */
  isAnswered(message: Uint8Array | string = "ping"): Promise<boolean> {
    const before = this.receivedBytes;
    this.socket.write(Buffer.from(message));
    return this.until(() => this.receivedBytes > before);
  }
}

export async function dial(address: Address, tls?: TlsClient): Promise<End> {
  let end!: End;
  await io.net.dial(address, (socket) => end = new End(socket), soon(), tls);
  return end;
}

/** Returns whether a client gets a reply. Other failures than those of TLS are thrown. */
export function isServed(address: Address, tls: TlsClient, message?: Uint8Array | string): Promise<boolean> {
  return dial(address, tls).then((end) => end.isAnswered(message), (error) => error.code === "ETLS" ? false : Promise.reject(error));
}
