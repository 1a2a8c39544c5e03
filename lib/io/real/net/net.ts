/**
 * Network access through the runtime's sockets. Writes apply backpressure: if a socket accepts only some of the bytes, the caller must keep
 * the rest until `onDrain`. The number of connections is limited by the broker's listener, not here.
 */
import { lookup } from "node:dns/promises";
import type { Deadline, Deadlines } from "../../deadline.ts";
import { DeadlineExceeded } from "../../errors.ts";
import type { Address, Net } from "../../io.ts";
import type { TlsClient, TlsServer } from "../../tls/types.ts";
import { realClock, realTimers } from "../clock.ts";
import type { MemoryRelief } from "../garbage.ts";
import { defaultGateways } from "./gateways.ts";
import { HostNames } from "./host_names.ts";
import { useHttpsResponse } from "../http/messages.ts";
import { HttpServer } from "../http/server.ts";
import { SocketLimits } from "../libc.ts";
import { openFilesLimit } from "../proc.ts";
import { isBun } from "../runtime.ts";
import { type Accept, failed, isIpAddress } from "./tcp.ts";
import { bunTcp } from "./tcp_bun.ts";
import { nodeTcp } from "./tcp_node.ts";
import type { PlaintextAnswer } from "./tls.ts";
import { readKeyFile } from "./tls_files.ts";

export function createRealNet(deadlines: Deadlines, relief: MemoryRelief | null, memoryBytes = Infinity): Net {
  const socketLimits = new SocketLimits(memoryBytes);
  const ids = { next: 1 };
  const hostNames = new HostNames();
  const node = nodeTcp(relief, ids, isBun ? hostNames : null, socketLimits);
  const tcp = isBun ? bunTcp(relief, hostNames, ids, socketLimits) : node;
  const acceptorOf = async (tls: TlsServer, answer?: PlaintextAnswer) => new (await import("./tls.ts")).TlsAcceptor(tls, undefined, answer);
  const dialTls = async (address: Address, open: Accept, tls: TlsClient, abandoned: AbortSignal) => {
    const { connectTls } = await import("./tls.ts");
    abandoned.throwIfAborted();
    return await node.dialTls(address, open, (net) => connectTls(net, address.host, tls), abandoned);
  };
  const listen = async (address: Address, accept: Accept, deadline: Deadline, tls?: TlsServer, answer?: PlaintextAnswer) => {
    await checkHost(address, deadline, deadlines);
    return await (tls === undefined ? tcp.listen(address, accept) : node.listen(address, accept, await acceptorOf(tls, answer)));
  };
  return {
    socketsMax: openFilesLimit() ?? Infinity,
    get gateways() {
      return defaultGateways();
    },

    tls: {
      readFile: (path, deadline) => deadlines.guard(deadline, path, readKeyFile(path)),
      check: async (server) => void await acceptorOf(server),
    },

    listen,

    dial(address, open, deadline, tls) {
      const abandon = new AbortController();
      const { signal } = abandon;
      const dialing = tls === undefined ? tcp.dial(address, open, () => signal.aborted) : dialTls(address, open, tls, signal);
      return deadlines.guard(deadline, `${address.host}:${address.port}`, dialing).catch((error) => {
        if (error instanceof DeadlineExceeded) abandon.abort();
        throw error;
      });
    },

    fetch: async (request, deadline) => (await import("./fetch.ts")).fetchWhole(request, deadline, deadlines),

    async listenHttp(address, serve, deadline, tls, limits = { connectionsMax: Infinity, bufferedBytesMax: Infinity }) {
      const server = new HttpServer({ clock: realClock, timers: realTimers }, serve, limits, tls?.onFailure);
      const listener = await listen(address, (socket) => server.accept(socket), deadline, tls, useHttpsResponse);
      return {
        address: listener.address,
        close() {
          listener.close();
          server.close();
        },
      };
    },
  };
}

/**
 * Checks that the host name resolves within the deadline. Call this before listening: the runtime's own DNS lookup in `listen` is
 * synchronous, so a slow name server would block the whole process.
 */
async function checkHost(address: Address, deadline: Deadline, deadlines: Deadlines): Promise<void> {
  if (isIpAddress(address.host) || address.host === "localhost") return;
  const found = lookup(address.host).catch((error: unknown) => {
    throw failed("listen on", address, error);
  });
  await deadlines.guard(deadline, `${address.host}:${address.port}`, found);
}
