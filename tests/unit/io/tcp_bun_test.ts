import { afterEach, expect, test } from "bun:test";
import { dlopen } from "bun:ffi";
import type { Listener, Socket } from "../../../lib/io/mod.ts";
import { HostNames } from "../../../lib/io/real/net/host_names.ts";
import { SocketLimits } from "../../../lib/io/real/libc.ts";
import { bunTcp } from "../../../lib/io/real/net/tcp_bun.ts";
import { nodeTcp } from "../../../lib/io/real/net/tcp_node.ts";

const open: { destroy?(): void; close?(): void }[] = [];
const accept = (socket: Socket) => {
  open.push(socket);
  return { onData() {}, onDrain() {}, onClose() {} };
};

afterEach(() => {
  for (const each of open.splice(0)) {
    each.destroy?.();
    each.close?.();
  }
});

// Only Linux has more than one loopback address.
const OTHER = process.platform === "linux" ? "127.0.0.2" : "127.0.0.1";

test("dial() resolves a host name for each connection, and uses the addresses that accept it", async () => {
  const answers = [["127.0.0.1"], [OTHER], [OTHER, "127.0.0.1"]];
  const tcp = bunTcp(null, new HostNames(() => Promise.resolve(answers.shift()!)));
  const [one, other] = await Promise.all(["127.0.0.1", OTHER].map((host) => tcp.listen({ host, port: 0 }, accept)));
  open.push(one!, other!);
  const hostOf = async ({ address: { port } }: Listener) => {
    const socket = await tcp.dial({ host: "moving.test", port }, accept, () => false);
    return socket.remote.host;
  };
  expect([await hostOf(one!), await hostOf(other!), await hostOf(one!)]).toEqual(["127.0.0.1", OTHER, "127.0.0.1"]);
});

test.each([
  ["the caller has given up", ["127.0.0.1"], true],
  ["another address was faster", ["127.0.0.1", "127.0.0.1"], false],
])("dial() closes a new connection without an uncaught error if %s", async (_, hosts, isAbandoned) => {
  const tcp = bunTcp(null, new HostNames(() => Promise.resolve(hosts)));
  const closed = Promise.withResolvers<unknown>();
  const listener = await tcp.listen({ host: "127.0.0.1", port: 0 }, (socket) => ({ ...accept(socket), onClose: closed.resolve }));
  open.push(listener);
  let opened = 0;
  void tcp.dial({ host: "late.test", port: listener.address.port }, (socket) => (opened++, accept(socket)), () => isAbandoned);
  await closed.promise;
  expect(opened).toBe(isAbandoned ? 0 : 1);
});

test("dial() fails if the host name does not resolve", async () => {
  const missing = Object.assign(new Error("not found"), { code: "DNS_ENOTFOUND" });
  const tcp = bunTcp(null, new HostNames(() => Promise.reject(missing)));
  await expect(tcp.dial({ host: "missing.test", port: 1 }, accept, () => false)).rejects.toMatchObject({ code: "ENOTFOUND" });
});

test("the memory of a large chunk is free as soon as onData() has returned", async () => {
  const tcp = bunTcp(null);
  const kept: Uint8Array[] = [];
  const lengths: number[] = [];
  const isComplete = Promise.withResolvers<void>();
  const listener = await tcp.listen({ host: "127.0.0.1", port: 0 }, (socket) => {
    open.push(socket);
    return {
      onData(chunk) {
        kept.push(chunk);
        lengths.push(chunk.length);
        if (lengths.reduce((sum, length) => sum + length) === 64 * 1024) setImmediate(isComplete.resolve);
      },
      onDrain() {},
      onClose() {},
    };
  });
  open.push(listener);
  const socket = await tcp.dial({ host: "127.0.0.1", port: listener.address.port }, accept, () => false);
  expect(socket.write(new Uint8Array(64 * 1024))).toBe(64 * 1024);
  await isComplete.promise;
  const large = kept.filter((_, at) => lengths[at]! >= 16 * 1024);
  expect(large.length).toBeGreaterThan(0);
  expect(large.map(({ length }) => length)).toEqual(large.map(() => 0));
});

test("limitBuffers() limits the size of received chunks on Linux, and loses no bytes anywhere", async () => {
  const tcp = bunTcp(null);
  const bytes = new Uint8Array(16 * 1024 * 1024);
  const complete = Promise.withResolvers<void>();
  let [sent, received, largest] = [0, 0, 0];
  const listener = await tcp.listen({ host: "127.0.0.1", port: 0 }, (socket) => {
    socket.limitBuffers!(48 * 1024);
    return {
      ...accept(socket),
      onData({ length }) {
        largest = Math.max(largest, length);
        if ((received += length) === bytes.length) complete.resolve();
      },
    };
  });
  open.push(listener);
  const send = () => void (sent += client.write(bytes.subarray(sent)));
  const client = await tcp.dial(listener.address, (socket) => ({ ...accept(socket), onDrain: send }), () => false);
  send();
  await complete.promise;
  if (process.platform === "linux") expect(largest).toBeLessThanOrEqual(3 * 48 * 1024);
});

test("with little memory, the clients of a listener send segments that fit the smallest socket buffer, on Linux", async () => {
  const limits = new SocketLimits(512 * 1024 * 1024);
  for (const tcp of [bunTcp(null, undefined, undefined, limits), nodeTcp(null, { next: 1 }, null, limits)]) {
    const listener = await tcp.listen({ host: "127.0.0.1", port: 0 }, accept);
    const client = await Bun.connect({ hostname: "127.0.0.1", port: listener.address.port, socket: { data() {} } });
    open.push(listener, client);
    if (process.platform !== "linux") continue;
    const { getsockopt } = dlopen("libc.so.6", { getsockopt: { args: ["i32", "i32", "i32", "ptr", "ptr"], returns: "i32" } }).symbols;
    const [IPPROTO_TCP, TCP_MAXSEG, segmentBytes] = [6, 2, Int32Array.of(0)];
    expect(getsockopt((client as { readonly fd?: number }).fd!, IPPROTO_TCP, TCP_MAXSEG, segmentBytes, Int32Array.of(4))).toBe(0);
    expect(segmentBytes[0]).toBeLessThanOrEqual(16 * 1024);
  }
});
