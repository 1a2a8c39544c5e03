/**
 * Network access through the runtime's sockets. Writes apply backpressure: if a socket accepts only some of the bytes, the caller must keep
 * the rest until `onDrain`. The number of connections is limited by the broker's listener, not here.
 */
import { lookup } from "node:dns/promises";
import type { Deadline, Deadlines } from "../deadline.ts";
import { DeadlineExceeded } from "../errors.ts";
import type { Address, Net } from "../io.ts";
import type { MemoryRelief } from "./garbage.ts";
import { defaultGateways } from "./gateways.ts";
import { listenHttp } from "./http.ts";
import { openFilesLimit } from "./proc.ts";
import { isBun } from "./runtime.ts";
import { failed, isIpAddress } from "./tcp.ts";
import { bunTcp } from "./tcp_bun.ts";
import { nodeTcp } from "./tcp_node.ts";

export function createRealNet(deadlines: Deadlines, relief: MemoryRelief | null): Net {
  const tcp = isBun ? bunTcp(relief) : nodeTcp();
  return {
    socketsMax: openFilesLimit() ?? Infinity,
    get gateways() {
      return defaultGateways();
    },

    async listen(address, accept, deadline) {
      await checkHost(address, deadline, deadlines);
      return await tcp.listen(address, accept);
    },

    dial(address, open, deadline) {
      let isAbandoned = false;
      const dialing = tcp.dial(address, open, () => isAbandoned);
      return deadlines.guard(deadline, `${address.host}:${address.port}`, dialing).catch((error) => {
        isAbandoned = error instanceof DeadlineExceeded;
        throw error;
      });
    },

    async listenHttp(address, serve, deadline) {
      await checkHost(address, deadline, deadlines);
      return await listenHttp(address, serve);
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
