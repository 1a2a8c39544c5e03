/** Runs a complete node in memory. Sockets and HTTP requests are function calls; clock and timers are real. */
import { handlersWith, KafkaServer } from "../../../lib/broker/mod.ts";
import { loadSettings, NodeSettings } from "../../../lib/config/mod.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import type { HttpHandler, Io, Listener, Socket, SocketHandler } from "../../../lib/io/mod.ts";
import { type RunningNode, startNode } from "../../../lib/node/mod.ts";
import { QUEUE_HANDLERS } from "../../../lib/queues/mod.ts";
import { FakeSocket } from "../../support/broker/fake_socket.ts";
import { must } from "./target.ts";

/** Small limits, so that no request can cause much work. */
const SETTINGS = {
  "listeners": "PLAINTEXT://127.0.0.1:9092",
  "admin.listener": "127.0.0.1:8080",
  "max.partitions.per.topic": "20",
  "max.partitions": "400",
  "offsets.topic.num.partitions": "2",
  "group.initial.rebalance.delay.ms": "0",
};
export const TOPICS: readonly string[] = ["orders", "payments"];
/** Address of the HTTP API. */
const ADMIN = "http://127.0.0.1:8080";
const POLL_MS = 20;

export interface InMemoryNode {
  readonly fatal: readonly string[];
  readonly node: RunningNode;
  /** The Kafka server for socket connections. */
  readonly server: KafkaServer;
  connect(): FakeSocket;
  http(path: string, init?: RequestInit): Promise<Response>;
}

export async function startInMemory(): Promise<InMemoryNode> {
  const fatal: string[] = [];
  let accept: ((socket: Socket) => SocketHandler) | null = null;
  let serve: HttpHandler | null = null;
  let sockets = 0;
  const listening = (address: Listener["address"]): Promise<Listener> => Promise.resolve({ address, close() {} });
  const io: Io = {
    ...createMemoryIo({ onFatal: (_code, why) => void fatal.push(why) }),
    net: {
      listen: (address, taken) => {
        accept = taken;
        return listening(address);
      },
      fetch: () => Promise.reject(new Error("The fuzzer has no network")),
      dial: () => Promise.reject(new Error("outgoing connections are not supported")),
      listenHttp: (address, taken) => {
        serve = taken;
        return listening(address);
      },
    },
  };
  const { given, errors } = loadSettings({ flags: new Map(Object.entries(SETTINGS)) });
  must(errors.length === 0, () => errors.join("; "));
  const topics = TOPICS.map((name) => ({ name, partitions: 2, configs: new Map<string, string>() }));
  const node = await startNode({ io, config: new NodeSettings(given), directory: "memory", inMemory: true, topics });
  // A second server beside the node's own, because that one does not expose its statistics. Its connection limit is raised: a fast machine
  // checks more inputs per second than the default allows.
  const server = new KafkaServer(node.services, handlersWith(QUEUE_HANDLERS), { limits: { acceptsPerSecondMax: 1_000_000 } });
  await server.listen("PLAINTEXT", { host: "127.0.0.1", port: 9093 }, io.deadlines.in("fuzz", 10_000));
  return {
    fatal,
    node,
    server,
    connect() {
      const socket = new FakeSocket(++sockets, { host: `10.0.0.${1 + sockets % 200}`, port: 40_000 });
      socket.handler = accept!(socket);
      return socket;
    },
    async http(path, init) {
      // The caller leaves soon, which ends a long poll for the jobs of a queue.
      const closed = AbortSignal.timeout(POLL_MS);
      return await serve!(new Request(ADMIN + path, init), { host: "127.0.0.1", port: 50_000 }, undefined, closed);
    },
  };
}
