/**
 * Ports for servers that start later, or that start again with the same address. Do not listen on port 0 to find one: after the listener
 * has closed, the system may give the same port to any other socket.
 */

/** Linux, macOS and Windows choose no port of this range by themselves. */
const FIRST_PORT = 20_000;
const BLOCKS = 200;
const BLOCK_PORTS = 40;

/** Differs between processes, so that a client of an earlier process finds no new server at its old address. */
let nextBlock = process.pid % BLOCKS;
/** Ports of this process that have not been returned yet. */
const reserved: number[] = [];

/** Returns null if the port is in use. */
function tryListen(port: number): Bun.TCPSocketListener | null {
  try {
    return Bun.listen({ hostname: "127.0.0.1", port, socket: { data() {} } });
  } catch (error) {
    if ((error as { code?: string }).code === "EADDRINUSE") return null;
    throw error;
  }
}

/** Reserves a block of ports. Listens on its first port until this process ends, so that other tests skip the block. */
function reserveBlock(): void {
  for (let tried = 0; tried < BLOCKS; tried++) {
    const first = FIRST_PORT + BLOCK_PORTS * (nextBlock++ % BLOCKS);
    const reservation = tryListen(first);
    if (reservation === null) continue;
    reservation.unref();
    for (let port = first + 1; port < first + BLOCK_PORTS; port++) reserved.push(port);
    return;
  }
  throw new Error(`Cannot find a free port from ${FIRST_PORT} to ${FIRST_PORT + BLOCKS * BLOCK_PORTS - 1}`);
}

/** Returns a port of the loopback address that no process uses, and that no other test gets. */
export function freePort(): number {
  for (;;) {
    if (reserved.length === 0) reserveBlock();
    const port = reserved.pop()!;
    const probe = tryListen(port);
    if (probe === null) continue;
    probe.stop(true);
    return port;
  }
}

export const freePorts = (count: number): readonly number[] => Array.from({ length: count }, freePort);
