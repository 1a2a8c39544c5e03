/**
 * Fuzzes the HTTP server with the raw bytes of one connection. The server must find the same requests wherever the bytes are split, and
 * the same as llhttp, the parser of Node.js. It must keep its memory bounded, and leave nothing behind.
 */
import { IDLE_MS } from "../../../../lib/io/real/http/connection.ts";
import { BadRequest, HEAD_BYTES_MAX } from "../../../../lib/io/real/http/messages.ts";
import { HttpServer } from "../../../../lib/io/real/http/server.ts";
import { Draws } from "../../../../lib/sim/random.ts";
import { FakeSocket } from "../../../support/broker/fake_socket.ts";
import { ManualTime } from "../../../support/io/manual_time.ts";
import { someRequests, UNREAD_PATH } from "../http_requests.ts";
import { type Message, parseWithLlhttp } from "../llhttp.ts";
import { type Input, must, type Target } from "../target.ts";

export const httpBytes: Target = {
  name: "http_bytes",
  inputsInTest: 2_000,
  generate: (draws) => ({ about: { splitSeed: draws.below(1e6) }, bytes: someRequests(draws) }),
  check,
};

/** Errors of llhttp for requests that the server may accept, because no parser could find their end at another place. */
const HARMLESS: readonly RegExp[] = [
  // llhttp has a fixed list of methods, and some of them belong to other protocols.
  /^Invalid method |^Expected HTTP\/2 /,
  // curl sends paths in UTF-8 without escaping them.
  /^Invalid char in url /,
];

/** A request as the handler has seen it. `body` is null if the handler has not read all of it. */
type Served = Pick<Message, "method" | "headers"> & { readonly url: string; body: string | null };

interface Outcome {
  readonly served: readonly Served[];
  readonly output: string;
  /** Whether the server still waited for bytes after the last one. */
  readonly isWaiting: boolean;
}

async function check({ about, bytes }: Input): Promise<void> {
  const whole = await serve([bytes], Infinity);
  const draws = new Draws(Number(about["splitSeed"]), "split");
  const split = await serve(piecesOf(bytes, draws), draws.pick([Infinity, 50]));
  must(Bun.deepEquals(whole, split), () => `The result depends on how the bytes are split: ${Bun.inspect({ whole, split })}`);

  const responses = parseWithLlhttp("RESPONSE", Buffer.from(whole.output, "latin1"));
  must(responses.error === null, `A response is malformed: ${responses.error}`);
  must(responses.messages.every(({ status }) => status !== 500), () => `The server has failed: ${whole.output}`);
  compareWithLlhttp(whole, bytes);
}

function compareWithLlhttp({ served, isWaiting }: Outcome, bytes: Uint8Array): void {
  const { messages, error } = parseWithLlhttp("REQUEST", bytes);
  for (const [at, request] of served.entries()) {
    const expected = messages[at];
    if (expected === undefined || (request.body !== null && !expected.isComplete)) {
      return must(HARMLESS.some((pattern) => pattern.test(error ?? "")), `llhttp does not find a served request: ${error}`);
    }
    const isSame = request.method === expected.method && (request.body ?? expected.body) === expected.body &&
      Bun.deepEquals(request.headers, [...new Headers(expected.headers)]);
    must(isSame, () => `llhttp finds another request: ${Bun.inspect({ request, expected })}`);
  }
  const completeCount = messages.filter(({ isComplete }) => isComplete).length;
  const readCount = served.filter(({ body }) => body !== null).length;
  const unreadCount = served.filter(({ url }) => url.endsWith(UNREAD_PATH)).length;
  must(!isWaiting || readCount + unreadCount >= completeCount, "The server neither answers nor refuses a complete request");
}

/** Splits the bytes into at most about 200 pieces. */
function piecesOf(bytes: Uint8Array, draws: Draws): readonly Uint8Array[] {
  const lengthMax = draws.pick([1, 4, 30, 300]) + bytes.length / 100;
  const pieces: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += pieces.at(-1)!.length) pieces.push(bytes.subarray(at, at + 1 + draws.below(lengthMax)));
  return pieces;
}

/** Sends the pieces to a new server. @param windowBytes how much the client reads at a time. */
async function serve(pieces: readonly Uint8Array[], windowBytes: number): Promise<Outcome> {
  const time = new ManualTime();
  const served: Served[] = [];
  let runningCount = 0;
  const handler = (request: Request) => (runningCount++, record(request, served).finally(() => runningCount--));
  const server = new HttpServer(time, handler, { connectionsMax: 1, bufferedBytesMax: Infinity });
  const socket = new FakeSocket(0, { host: "client", port: 1 });
  const connection = socket.handler = server.accept(socket);
  socket.window = windowBytes;
  for (const piece of pieces) {
    must(!socket.isPaused, "The server has nothing to do, but does not read");
    socket.deliver(new Uint8Array(piece));
    await time.settle();
    while (socket.window === 0 && !socket.isClosed) {
      socket.read(windowBytes);
      await time.settle();
    }
    const { bufferedBytes } = connection as unknown as { readonly bufferedBytes: number };
    must(bufferedBytes < HEAD_BYTES_MAX + "\r\n\r\n".length, `The server keeps ${bufferedBytes} bytes`);
  }
  // A refused client has a second to stop sending.
  time.advance(1_000);
  const outcome = { served, output: Buffer.concat(socket.written).toString("latin1"), isWaiting: !socket.isClosed };
  time.advance(IDLE_MS);
  // The time for a body is the handler's matter.
  must(socket.isClosed || runningCount === 1, "An idle connection stays open");
  socket.destroy();
  await time.settle();
  must(runningCount === 0 && time.pending === 0, "A handler or a timer outlives its connection");
  return outcome;
}

/** Answers with an empty body, so that the responses can be parsed without their requests. */
async function record(request: Request, served: Served[]): Promise<Response> {
  const seen: Served = { method: request.method, url: request.url, headers: [...request.headers], body: null };
  served.push(seen);
  if (request.url.endsWith(UNREAD_PATH)) return new Response(null, { status: 403 });
  try {
    const bytes = Buffer.from(await request.arrayBuffer());
    // The server ignores the body of GET and HEAD.
    const isIgnored = request.body === null &&
      (request.headers.has("transfer-encoding") || Number(request.headers.get("content-length")) > 0);
    seen.body = isIgnored ? null : bytes.toString("latin1");
    return new Response();
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    return new Response(null, { status: error.status, headers: { reason: error.message } });
  }
}
