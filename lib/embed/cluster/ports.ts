/** Reserves free ports, so that a node can return to its address after any time. */
import type { Address, Deadline, Io, Socket, SocketHandler } from "../../io/mod.ts";
import { LOOPBACK } from "./process_net.ts";

export interface ReservedPort {
  readonly address: Address;
  release(): void;
}

const IDLE: SocketHandler = { onData() {}, onDrain() {}, onClose() {} };

/**
 * Keeps one idle connection to a free port, and closes the listener. The system does not hand out a port that a connection uses. Clients
 * are refused as by a dead process, and a node can still listen on the port.
 */
export async function reservePort({ net, deadlines }: Io, deadline: Deadline): Promise<ReservedPort> {
  const sockets: Socket[] = [];
  const connected = Promise.withResolvers<void>();
  const keep = (socket: Socket) => {
    if (sockets.push(socket) === 2) connected.resolve();
    return IDLE;
  };
  const release = () => sockets.forEach((socket) => socket.destroy());
  const listener = await net.listen({ host: LOOPBACK, port: 0 }, keep, deadline);
  try {
    await net.dial(listener.address, keep, deadline);
    await deadlines.guard(deadline, "a free port", connected.promise);
    return { address: listener.address, release };
  } catch (error) {
    release();
    throw error;
  } finally {
    listener.close();
  }
}
