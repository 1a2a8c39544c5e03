/** Callers that try to exhaust a node over Kafka's protocol, or through its schema registry. */
import { connect, createSecureContext, type TLSSocket } from "node:tls";
import { Admin } from "../../../../client.ts";
import {
  type AnyApi,
  decodeResponse,
  encodeBatch,
  encodeRequest,
  Fetch,
  Metadata,
  Produce,
  SaslAuthenticate,
  SaslHandshake,
  ScramClient,
  Writer,
  ZERO_UUID,
} from "../../../../lib/protocol/mod.ts";
import { authorizationOf, type Caller, clientOptions, type Login, repeat, type Target } from "./target.ts";
import { lasts } from "../../../support/wait.ts";

/** The floods write to this topic. It has one partition for each node, and the writer may use it. */
export const FLOOD_TOPIC = "flood";
const MECHANISM = "SCRAM-SHA-256";
const RECONNECT_MS = 1_000;
/** The connections of a caller open in steps, to stay below the rate that a node accepts. */
const OPEN_EVERY_MS = 4;

/** Counts the connections of `LOGGED_IN_CALLERS` that have yet to log in. All callers begin together, when it reaches 0. */
export const start = { missing: 0, ...Promise.withResolvers<void>() };

/** What the floods have achieved in this process. */
export const floods = { answers: 0, closedConnections: 0 };

const framed = (api: AnyApi, apiVersion: number, body: unknown): Buffer =>
  Buffer.concat(encodeRequest(api as never, { apiVersion, correlationId: 1, clientId: "overload" }, body as never, new Writer(256)));

const nextEvent = <Value>(socket: TLSSocket, event: string): Promise<Value> =>
  new Promise((resolve, reject) => {
    const closed = () => reject(new Error("The connection was closed"));
    if (socket.destroyed) return closed();
    socket.once("close", closed).once(event, (value) => {
      socket.off("close", closed);
      resolve(value);
    });
  });

/** Sends a request whose response is short enough to arrive in one piece. */
async function ask(socket: TLSSocket, request: Buffer): Promise<Uint8Array> {
  socket.write(request);
  return (await nextEvent<Buffer>(socket, "data")).subarray(4);
}

const handshake = (socket: TLSSocket) => ask(socket, framed(SaslHandshake, 1, { mechanism: MECHANISM }));
const authenticate = async (socket: TLSSocket, authBytes: Uint8Array) =>
  decodeResponse(SaslAuthenticate, 1, 1, await ask(socket, framed(SaslAuthenticate, 1, { authBytes }))).authBytes;

async function logIn(socket: TLSSocket, { username, password }: Login): Promise<void> {
  const scram = new ScramClient(MECHANISM, username, password, crypto.randomUUID());
  await handshake(socket);
  scram.verify(await authenticate(socket, scram.final(await authenticate(socket, scram.first))));
}

async function logInAndWait(socket: TLSSocket, login: Login): Promise<void> {
  await logIn(socket, login);
  if (--start.missing === 0) start.resolve();
  await start.promise;
}

/** Keeps `count` connections open, spread over the nodes, and passes each to `use` with the index of its node. */
async function withConnections(
  target: Target,
  stop: AbortSignal,
  count: number,
  use: (socket: TLSSocket, node: number) => Promise<unknown>,
) {
  const sockets = new Set<TLSSocket>();
  const secureContext = createSecureContext({ ca: target.ca });
  stop.addEventListener("abort", () => sockets.forEach((socket) => socket.destroy()));
  await Promise.all(Array.from({ length: count }, async (_, index) => {
    const node = index % target.nodes.length;
    await lasts(index * OPEN_EVERY_MS);
    await repeat(stop, async () => {
      // `nextEvent` reports an error, because the connection closes after it.
      const socket = connect({ ...target.nodes[node]!.kafka, secureContext }).on("error", () => {});
      sockets.add(socket);
      try {
        await nextEvent(socket, "secureConnect");
        await use(socket, node);
        await nextEvent(socket, "close");
      } finally {
        sockets.delete(socket.destroy());
        await lasts(RECONNECT_MS);
      }
    });
  }));
}

/** Returns the partition of `FLOOD_TOPIC` that each node leads. */
async function floodPartitions(target: Target): Promise<readonly number[]> {
  await using admin = await Admin.connect(clientOptions(target, target.admin));
  const topic = (await admin.listTopics()).find(({ name }) => name === FLOOD_TOPIC);
  return target.nodes.map((_, at) => topic!.partitions.findIndex(({ leader }) => leader === at + 1));
}

/** May write one topic: all connections log in, and then each keeps `pipelined` Produce requests unanswered. */
const flood = (connections: number, valueBytes: number, pipelined: number): Caller => async (target, stop) => {
  start.missing += connections;
  const records = encodeBatch({ records: [{ key: null, value: new Uint8Array(valueBytes), timestamp: Date.now(), headers: [] }] });
  const requests = (await floodPartitions(target)).map((index) => {
    const topicData = [{ name: FLOOD_TOPIC, topicId: ZERO_UUID, partitionData: [{ index, records }] }];
    return Buffer.concat(Array(pipelined).fill(framed(Produce, 9, { acks: -1, timeoutMs: 30_000, topicData })));
  });
  await withConnections(target, stop, connections, async (socket, node) => {
    await logInAndWait(socket, target.writer);
    const bytes = requests[node]!;
    let [replyBytes, unusedBytes] = [0, 0];
    socket.on("data", (chunk: Buffer) => {
      replyBytes ||= 4 + chunk.readInt32BE(0);
      const replies = Math.floor((unusedBytes + chunk.length) / replyBytes);
      unusedBytes = (unusedBytes + chunk.length) % replyBytes;
      floods.answers += replies;
      socket.write(bytes.subarray(0, replies * bytes.length / pipelined));
    });
    socket.on("close", () => floods.closedConnections += stop.aborted ? 0 : 1).write(bytes);
  });
};

export const floodSmall = flood(900, 100, 1_000);
export const floodLarge = flood(300, 100_000, 5);

/** No login: sends only the first message of SCRAM, with a long extension. */
export const leaveLoginUnfinished: Caller = (target, stop) => {
  const first = framed(SaslAuthenticate, 1, { authBytes: Buffer.from(`n,,n=admin,r=nonce,x=${"x".repeat(500_000)}`) });
  return withConnections(target, stop, 400, async (socket) => {
    await handshake(socket);
    socket.resume().write(first);
    await lasts(5 * RECONNECT_MS);
  });
};

/** Sends a request and never reads the response. */
const sendAs = (user: "nobody" | "writer", connections: number, build: () => Buffer): Caller => (target, stop) => {
  start.missing += connections;
  const bytes = build();
  return withConnections(target, stop, connections, async (socket) => {
    await logInAndWait(socket, target[user]);
    socket.pause().write(bytes);
  });
};

const metadataOf = (count: number, nameLength: number): Buffer => {
  const topics = Array.from({ length: count }, (_, at) => ({ name: String(at).padEnd(nameLength, "x"), topicId: ZERO_UUID }));
  return framed(Metadata, 9, { topics, allowAutoTopicCreation: false });
};

export const sendHugeMetadata = sendAs("nobody", 3, () => metadataOf(250_000, 360));
/** Both are as large as a node of 512 MiB accepts. */
export const leaveMetadataUnread = sendAs("nobody", 60, () => metadataOf(2_000, 249));
export const nameManyTopics = sendAs("writer", 3, () => metadataOf(32_000, 120));

/** May read one topic: requests one byte, gets a whole batch each time, and never reads. */
export const leaveFetchesUnread: Caller = async (target, stop) => {
  const connections = 60;
  start.missing += connections;
  const partitions = await floodPartitions(target);
  await withConnections(target, stop, connections, async (socket, node) => {
    const topics = [{
      topic: FLOOD_TOPIC,
      topicId: ZERO_UUID,
      partitions: [{ partition: partitions[node], fetchOffset: 0, partitionMaxBytes: 1 }],
    }];
    await logInAndWait(socket, target.writer);
    socket.pause().write(Buffer.concat(Array(1_000).fill(framed(Fetch, 12, { maxWaitMs: 500, minBytes: 1, maxBytes: 1, topics }))));
  });
};

/** May write one topic: registers schemas of 500 KB in different contexts. */
export const registerLargeSchemas: Caller = (target, signal) =>
  repeat(signal, async (round) => {
    const { host, port } = target.nodes[round % target.nodes.length]!.registry!;
    const schema = JSON.stringify({ type: "record", name: `R${round}`, doc: "x".repeat(500_000), fields: [] });
    const headers = { authorization: authorizationOf(target.writer), "content-type": "application/json" };
    const url = `https://${host}:${port}/subjects/:.c${round}:${FLOOD_TOPIC}-value/versions`;
    await (await fetch(url, { method: "POST", headers, body: JSON.stringify({ schema }), signal, tls: { ca: target.ca } })).text();
    await lasts(50);
  });

export const LOGGED_IN_CALLERS = { floodSmall, floodLarge, sendHugeMetadata, leaveMetadataUnread, nameManyTopics, leaveFetchesUnread };
export const OTHER_CALLERS = { leaveLoginUnfinished, registerLargeSchemas };
