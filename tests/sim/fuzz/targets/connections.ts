/**
 * Fuzzes connections to a complete node in memory: valid, unusual and damaged requests of every API and version, in chunks of any size.
 * Responses must be valid and in the order of the requests. The node must keep working, and release all resources of closed connections
 * (HAZARDS N2, N3, N4).
 */
import { HANDLERS } from "../../../../lib/broker/mod.ts";
import {
  type AnyApi,
  APIS,
  cutFrames,
  decode,
  encodeRequest,
  FrameError,
  isServed,
  Metadata,
  Reader,
  readRequestPrefix,
  readResponseHeader,
  REQUEST_BYTES_MIN,
  RESPONSE_BYTES_MIN,
  Writer,
  writeRequestHeader,
} from "../../../../lib/protocol/mod.ts";
import { QUEUE_HANDLERS } from "../../../../lib/queues/mod.ts";
import { Draws } from "../../../../lib/sim/random.ts";
import { join } from "../../../support/broker/harness.ts";
import { someBatches } from "../batches.ts";
import { type InMemoryNode, startInMemory, TOPICS } from "../in_memory_node.ts";
import { encodedMessage, type ValueSource, withOtherLength } from "../message_values.ts";
import { BOUNDARIES, mutate, spliced } from "../mutate.ts";
import { type Input, must, type Target } from "../target.ts";
import { lasts } from "../../../support/wait.ts";

const SERVED = APIS.filter(({ key }) => [...HANDLERS, ...QUEUE_HANDLERS].some(({ api }) => api.key === key));
const BY_KEY = new Map(SERVED.map((api) => [api.key, api]));
const FRAME_BYTES_MAX = 100 * 1024 * 1024;
/** Inputs until the node is replaced, because topics and groups accumulate. */
const INPUTS_PER_NODE = 3_000;
/** Inputs between two checks of the node's resources. */
const INPUTS_PER_CHECK = 50;
/** Maximum time until the node has released everything: a rebalance or a waiting fetch may still be in progress. */
const RELEASE_MS_MAX = 20_000;
const TURNS = 6;

let node: InMemoryNode | null = null;
let inputs = 0;

export const connections: Target = {
  name: "connections",
  inputsInTest: 300,
  async open() {
    node = await startInMemory();
  },
  generate,
  async check(input) {
    await sendAndCheck(input);
    if (++inputs % INPUTS_PER_CHECK === 0) await checkNode();
    if (inputs % INPUTS_PER_NODE === 0) {
      await node!.node.stop(1_000);
      node = await startInMemory();
    }
  },
  async close() {
    await checkNode();
    await node!.node.stop(1_000);
  },
};

/** Values for fields of the requests: existing names and ids, record batches, and short timeouts. */
const VALUES: ValueSource = {
  text: (draws) => draws.pick([...TOPICS, ...TOPICS, "billing", "g1", "", "a/b", "new-topic", "__consumer_offsets", "range", "1"]),
  records: (draws) => draws.chance(0.8) ? someBatches(draws) : draws.bytes(draws.below(100)),
  int32: (draws, name) => /Ms$/.test(name) ? draws.pick([-1, 0, 1, 5, 20]) : draws.chance(0.7) ? draws.pick([0, 0, 1, -1, 2, 100]) : null,
};

function generate(draws: Draws): Input {
  let bytes: Uint8Array = new Uint8Array(0);
  for (let more = 1 + draws.below(5); more > 0; more--) bytes = spliced(bytes, bytes.length, 0, someFrame(draws));
  if (draws.chance(0.1)) bytes = mutate(bytes, draws);
  return { about: { pieces: draws.below(2 ** 32), leaves: draws.below(3) }, bytes };
}

function someFrame(draws: Draws): Uint8Array {
  const api = draws.pick(SERVED);
  const version = api.minVersion + draws.below(api.maxVersion - api.minVersion + 1);
  const encoded = encodedMessage(api.request, version, draws, VALUES);
  const body = draws.chance(0.75) ? encoded.bytes : draws.chance(0.5) ? withOtherLength(encoded, draws) : mutate(encoded.bytes, draws);
  const writer = new Writer();
  const asked = draws.chance(0.97) ? version : draws.pick([-1, 0, 99, 32_767]);
  writeRequestHeader(writer, draws.chance(0.98) ? api : { key: 999, flexibleSince: null }, {
    apiVersion: asked,
    correlationId: draws.pick([0, 1, 7, -1, 2 ** 31 - 1]),
    clientId: draws.pick([null, "fuzz", ""]),
  });
  const frame = spliced(body, 0, 0, writer.finishJoined());
  const prefix = draws.chance(0.98)
    ? Uint8Array.of(frame.length >>> 24, frame.length >>> 16, frame.length >>> 8, frame.length)
    : draws.pick(BOUNDARIES);
  return spliced(frame, 0, 0, prefix);
}

async function sendAndCheck({ about, bytes }: Input): Promise<void> {
  const draws = new Draws(Number(about["pieces"]), "pieces");
  const socket = node!.connect();
  for (let at = 0; at < bytes.length && !socket.isClosed;) {
    const piece = bytes.subarray(at, at + 1 + Math.floor(draws.skewed(1, 4_000)));
    socket.deliver(piece);
    at += piece.length;
    if (draws.chance(0.2)) await eventLoopTurn();
  }
  // Some clients disconnect at once, some wait a little, and some wait for all responses.
  for (let turns = Number(about["leaves"]) * TURNS; turns > 0; turns--) await eventLoopTurn();
  checkReplies(bytes, join(socket.written));
  socket.destroy();
  must(node!.fatal.length === 0, () => `The node stopped: ${node!.fatal.join("; ")}`);
}

const eventLoopTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Each response must match a request, in order, and its schema. */
function checkReplies(sent: Uint8Array, received: Uint8Array): void {
  const { frames, consumed } = cutFrames(received, FRAME_BYTES_MAX, RESPONSE_BYTES_MIN);
  must(consumed === received.length, "A response is incomplete");
  const asked = requestsIn(sent);
  let next = 0;
  for (const frame of frames) {
    let problem = "all requests have been answered";
    for (; next < asked.length; next++) {
      const found = readReply(frame, asked[next]!);
      if (found === null) break;
      problem = found;
    }
    must(next++ < asked.length, () => `A response of ${frame.length} bytes matches no request: ${problem}`);
  }
}

interface SentRequest {
  readonly api: AnyApi;
  readonly version: number;
  readonly correlationId: number;
}

/** Returns null if the frame is the response to this request, otherwise the reason. */
function readReply(frame: Uint8Array, { api, version, correlationId }: SentRequest): string | null {
  try {
    const reader = new Reader(frame);
    if (readResponseHeader(reader, api, version) !== correlationId) return "another correlation id";
    decode(api.response, version, reader);
    return null;
  } catch (error) {
    return String(error);
  }
}

function requestsIn(bytes: Uint8Array): readonly SentRequest[] {
  const found: SentRequest[] = [];
  for (const frame of wholeFrames(bytes)) {
    const { apiKey, apiVersion, correlationId } = readRequestPrefix(new Reader(frame));
    const api = BY_KEY.get(apiKey);
    if (api === undefined) break;
    // Unsupported versions get an error response of version 0.
    if (isServed(api, apiVersion)) found.push({ api, version: apiVersion, correlationId });
    else found.push({ api, version: 0, correlationId });
  }
  return found;
}

function wholeFrames(bytes: Uint8Array): readonly Uint8Array[] {
  const frames: Uint8Array[] = [];
  try {
    for (let rest = bytes; rest.length >= 4;) {
      const length = new DataView(rest.buffer, rest.byteOffset).getInt32(0);
      const cut = cutFrames(rest.subarray(0, 4 + Math.max(0, length)), FRAME_BYTES_MAX, REQUEST_BYTES_MIN);
      if (cut.frames.length === 0) break;
      frames.push(...cut.frames);
      rest = rest.subarray(cut.consumed);
    }
  } catch (error) {
    if (!(error instanceof FrameError)) throw error;
  }
  return frames;
}

/** Checks that the node responds and holds no resources for closed connections. */
async function checkNode(): Promise<void> {
  const socket = node!.connect();
  const request = encodeRequest(
    Metadata,
    { apiVersion: Metadata.maxVersion, correlationId: 5, clientId: "check" },
    { topics: [] },
    new Writer(),
  );
  socket.deliver(join(request));
  const until = performance.now() + RELEASE_MS_MAX;
  while (socket.written.length === 0 && performance.now() < until) await eventLoopTurn();
  must(socket.written.length > 0, () => `The node does not respond any more${socket.isClosed ? ": it closed the connection" : ""}`);
  socket.destroy();
  let held = "";
  while ((held = heldResources()) !== "" && performance.now() < until) await lasts(5);
  must(held === "", () => `No client is connected, but the node still holds ${held}`);
  must(node!.fatal.length === 0, () => `The node stopped: ${node!.fatal.join("; ")}`);
}

function heldResources(): string {
  const { connections, requestsInFlight, unsentBytes, budget: { heldBytes, partialBytes, waiting } } = node!.server.stats;
  const held = { connections, requestsInFlight, unsentBytes, heldBytes, partialBytes, waiting };
  return Object.values(held).every((value) => value === 0) ? "" : JSON.stringify(held);
}
