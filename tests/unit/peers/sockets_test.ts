/** Connections between nodes over real sockets, also with programs that are not nodes. */
import { resetSync } from "@logtape/logtape";
import { afterEach, expect, test } from "bun:test";
import { Broker } from "../../../lib/embed.ts";
import type { Address, Socket } from "../../../lib/io/mod.ts";
import { createRealIo } from "../../../lib/io/real/mod.ts";
import { PeerNetwork, type PeerSettings } from "../../../lib/peers/mod.ts";
import { RaftPeers, sameVoters } from "../../../lib/controller/mod.ts";
import { ApiVersions, encodeRequest, type NodeId, nodeId, Writer } from "../../../lib/protocol/mod.ts";
import type { Message } from "../../../lib/raft/mod.ts";
import { Draws } from "../../../lib/sim/mod.ts";
import { configureLog } from "../../../lib/telemetry/mod.ts";
import { heartbeat, uuidOf } from "../../support/peers/cluster.ts";

const io = createRealIo({
  onFatal: (_code, why) => {
    throw new Error(why);
  },
});
const soon = () => io.deadlines.in("test", 10_000);
const running: { close(): void }[] = [];
afterEach(() => {
  for (const each of running.splice(0)) each.close();
  resetSync();
});

/** Returns an address that gets its port when a node listens on it. Until then, other nodes fail to connect and try again. */
const newAddress = (): Address => ({ host: "127.0.0.1", port: 0 });

async function start(peers: RaftPeers, address: Address): Promise<void> {
  running.push(peers.network);
  Object.assign(address, await peers.network.start(address));
}

/** Starts a node for each address. */
function startNodes(
  addresses: readonly Address[],
  count = addresses.length,
  settings: Partial<PeerSettings> = {},
): Promise<readonly RaftPeers[]> {
  const voters = addresses.map((address, at) => ({ id: nodeId(at + 1), address }));
  return Promise.all(
    voters.slice(0, count).map(async ({ id, address }) => {
      const peers = new RaftPeers(
        new PeerNetwork(
          io,
          {
            nodeId: id,
            incarnationId: uuidOf(id),
            clusterId: () => null,
            voters: sameVoters(voters.map(({ id }) => id)),
          },
          voters,
          settings,
        ),
      );
      await start(peers, address);
      return peers;
    }),
  );
}

/** Resolves with the next messages of a node. */
function messagesOf(peers: RaftPeers, count: number): Promise<readonly Message[]> {
  const { promise, resolve } = Promise.withResolvers<readonly Message[]>();
  const received: Message[] = [];
  peers.onMessage((message) => void (received.push(message) === count && resolve(received)));
  return io.deadlines.guard(soon(), "messages", promise);
}

/** Resolves with the first log line for which `cause` matches. */
function logged(cause: RegExp): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>();
  configureLog({ level: "info", format: "json", write: (line) => void (cause.test(line) && resolve(line)) });
  return io.deadlines.guard(soon(), String(cause), promise);
}

/** Sends bytes to an address and resolves when the other side has closed the connection. */
function sendTo(address: Address, bytes: Uint8Array): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  void io.net.dial(address, (socket: Socket) => {
    socket.write(bytes);
    return { onData() {}, onDrain() {}, onClose: () => resolve() };
  }, soon());
  return io.deadlines.guard(soon(), "close", promise);
}

test("three nodes exchange messages in both directions, from a few bytes to megabytes", async () => {
  const addresses = [newAddress(), newAddress(), newAddress()];
  const nodes = await startNodes(addresses);
  const draws = new Draws(1, "data");
  const messages = (from: number, to: number): readonly Message[] =>
    [0, 10, 3_000_000, 70_000].map((size, at) => ({
      ...heartbeat(from, to, at + 1 / 3) as Extract<Message, { kind: "append" }>,
      entries: [{ index: 1, term: 1, kind: "command", data: draws.bytes(size) }],
    }));
  for (const [from, to] of [[1, 2], [2, 1], [3, 1]] as const) {
    const arrived = messagesOf(nodes[to - 1]!, 4);
    const sent = messages(from, to);
    for (const message of sent) nodes[from - 1]!.send(message);
    expect(await arrived).toEqual(sent);
  }
  const snapshot: Message = {
    kind: "snapshot",
    from: nodeId(1),
    to: nodeId(3),
    term: 2,
    meta: { index: 5, term: 1, voters: [nodeId(1)] },
    data: draws.bytes(5_000_000),
    sentAt: 0.1,
  };
  const arrived = messagesOf(nodes[2]!, 1);
  nodes[0]!.send(snapshot);
  expect(await arrived).toEqual([snapshot]);
});

test("a node learns at once that another one has closed its connections", async () => {
  const [one, two] = await startNodes([newAddress(), newAddress()]);
  const arrived = messagesOf(one!, 1);
  two!.send(heartbeat(2, 1, 1));
  await arrived;
  const down = Promise.withResolvers<NodeId>();
  one!.onPeerDown(down.resolve);
  two!.network.close();
  expect(await io.deadlines.guard(soon(), "down", down.promise)).toBe(nodeId(2));
});

test("rejects Kafka clients, HTTP, TLS and random bytes, and continues to work", async () => {
  const addresses = [newAddress(), newAddress()];
  const [one] = await startNodes(addresses, 1);
  const header = { apiVersion: 0, correlationId: 1, clientId: "kcat" };
  const [request] = encodeRequest(ApiVersions, header, {}, new Writer());
  const foreign: readonly (readonly [RegExp, Uint8Array])[] = [
    [/it looks like a Kafka client/, request!],
    [/the bytes look like HTTP/, new TextEncoder().encode("GET / HTTP/1.1\r\n\r\n")],
    [/the bytes look like TLS/, Uint8Array.of(22, 3, 1, 2, 0, 1, 0, 1, 252, 3, 3)],
  ];
  for (const [cause, bytes] of foreign) {
    const line = logged(cause);
    await sendTo(addresses[0]!, bytes);
    expect(JSON.parse(await line)).toMatchObject({ level: "warning", event: "Rejected a connection to the listener for other nodes" });
  }
  const draws = new Draws(1, "bytes");
  for (let left = 50; left > 0; left--) {
    const body = draws.bytes(8 + draws.below(200));
    await sendTo(addresses[0]!, Uint8Array.of(0, 0, 0, body.length, ...body));
  }
  const arrived = messagesOf(one!, 1);
  const voters = addresses.map((address, at) => ({ id: nodeId(at + 1), address }));
  const two = new RaftPeers(
    new PeerNetwork(io, {
      nodeId: nodeId(2),
      incarnationId: uuidOf(2),
      clusterId: () => null,
      voters: sameVoters(voters.map(({ id }) => id)),
    }, voters),
  );
  await start(two, addresses[1]!);
  two.send(heartbeat(2, 1, 1));
  expect(await arrived).toHaveLength(1);
});

test("explains that the address of a node belongs to a listener for Kafka clients", async () => {
  await using broker = await Broker.start({ storage: "memory" });
  const [host, port] = broker.bootstrapServers.split(":") as [string, string];
  const line = logged(/replace it by the one for other nodes/);
  await startNodes([newAddress(), { host, port: Number(port) }], 1, { logAfterMs: 0 });
  expect(JSON.parse(await line)).toMatchObject({ event: "Cannot connect to another node", node: 2 });
});
