/** The HTTP server on simulated sockets: everything that a caller without a login can make it do. */
import { expect, test } from "bun:test";
import type { HttpHandler, HttpLimits } from "../../../lib/io/io.ts";
import { HttpServer, REQUESTS_PER_TURN } from "../../../lib/io/real/http/server.ts";
import { IDLE_MS } from "../../../lib/io/real/http/connection.ts";
import { FakeSocket } from "../../support/broker/fake_socket.ts";
import { ManualTime } from "../../support/io/manual_time.ts";

const GET = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
const post = (...headers: string[]) => ["POST / HTTP/1.1", ...headers, "", ""].join("\r\n");
const CHUNKED = post("Transfer-Encoding: chunked");
const echo: HttpHandler = async (request) => new Response(`${request.url} ${await request.text()}.`);
const never: HttpHandler = () => new Promise(() => {});

function startServer(serve: HttpHandler, limits: Partial<HttpLimits> = {}) {
  const time = new ManualTime();
  const counts = { started: 0 };
  const counting: HttpHandler = (...request) => (counts.started++, serve(...request));
  const server = new HttpServer(time, counting, { connectionsMax: 100, bufferedBytesMax: 1e6, ...limits });
  const connect = (text = "", { host = "client", window = Infinity } = {}) => {
    const socket = new FakeSocket(0, { host, port: 1 });
    socket.window = window;
    socket.handler = server.accept(socket);
    send(socket, text);
    return socket;
  };
  return { time, counts, server, connect };
}

const send = (socket: FakeSocket, text: string) => socket.deliver(new Uint8Array(Buffer.from(text, "latin1")));
const textOf = (socket: FakeSocket) => Buffer.concat(socket.written).toString();
const statusesOf = (socket: FakeSocket) => [...textOf(socket).matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, status]) => Number(status));

test("HttpServer finds the same requests wherever the bytes are split", async () => {
  const requests = `${
    post("Content-Length: 3")
  }abc\r\n${CHUNKED}2;x=1\r\nde\r\n1;y="a\\"b"\r\nf\r\n0\r\n\r\nGET http://b:1/\xc3\xa9 HTTP/1.0\r\n\r\n`;
  const { time, connect } = startServer(echo);
  for (let at = 0; at < requests.length; at++) {
    const socket = connect(requests.slice(0, at));
    await time.settle();
    send(socket, requests.slice(at));
    await time.settle();
    expect(textOf(socket).match(/http:.*?\./g)).toEqual(["http://localhost/ abc.", "http://localhost/ def.", "http://b:1/%c3%a9 ."]);
    expect(socket.isClosed).toBe(true);
  }
});

test.each([
  ["an unknown expectation", post("Expect: x"), 417],
  ["CONNECT", "CONNECT a:1 HTTP/1.1\r\n\r\n", 400],
  ["TRACE", "TRACE / HTTP/1.1\r\n\r\n", 501],
  ["HTTP/2", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 400],
  ["a host that is no address", post("Host: 1.2.3.4.5"), 400],
  ["a host with a path", post("Host: localhost/x"), 400],
  ["two hosts", post("Host: a", "Host: b"), 400],
  ["two lengths", post("Content-Length: 1", "Content-Length: 1"), 400],
  ["a length with a sign", post("Content-Length: +1"), 400],
  ["a length and chunks", post("Content-Length: 1", "Transfer-Encoding: chunked"), 400],
  ["another coding", post("Transfer-Encoding: gzip, chunked"), 400],
  ["a space before the colon", post("Content-Length : 1"), 400],
  ["a folded header", post("A: 1", " Content-Length: 1"), 400],
  ["a single line feed", post("A: 1\nContent-Length: 1"), 400],
  ["a large head", post(`A: ${"x".repeat(16_384)}`), 431],
  ["many headers", post(...Array(101).fill("A: 1")), 431],
  ["a large body", post("Content-Length: 2000000"), 413],
  ["a large chunk", `${CHUNKED}ffffff\r\n`, 413],
  ["many chunks", CHUNKED + "1\r\nx\r\n".repeat(16_384), 413],
  ["a chunk that exceeds its size", `${CHUNKED}1\r\nxx\r\n`, 400],
  ["a line feed in a chunk extension", `${CHUNKED}1;\nx\r\n`, 400],
])("HttpServer refuses %s, and ignores all later bytes", async (_name, request, status) => {
  const { time, connect } = startServer(echo);
  const socket = connect(request + GET.repeat(100));
  await time.settle();
  send(socket, GET);
  await time.settle();
  time.advance(1_000);
  expect([statusesOf(socket), socket.isClosed]).toEqual([[status], true]);
});

test("HttpServer starts a pipelined request only after the client has read the previous response", async () => {
  const { time, connect, counts } = startServer(echo);
  const socket = connect("GET / HTTP/1.1\r\nConnection: upgrade\r\nUpgrade: h2c\r\n\r\n".repeat(1_000), { window: 10 });
  await time.settle();
  expect([counts.started, socket.isPaused]).toEqual([1, true]);
  socket.read(Infinity);
  await time.settle();
  expect([statusesOf(socket), socket.isPaused]).toEqual([Array(1_000).fill(200), false]);
});

test("HttpServer starts only a few requests in one turn of the event loop", async () => {
  const { time, connect, counts } = startServer(never);
  for (let count = 0; count < 50; count++) connect(GET);
  await new Promise(setImmediate);
  expect(counts.started).toBe(REQUESTS_PER_TURN);
  await time.settle();
  expect(counts.started).toBe(50);
});

test("HttpServer asks for a body only if the handler reads it, and never takes an unread body for a request", async () => {
  const request = post("Expect: 100-continue", `Content-Length: ${GET.length}`) + GET;
  for (const [serve, statuses] of [[echo, [100, 200]], [() => new Response(null, { status: 403 }), [403]]] as const) {
    const { time, connect } = startServer(serve);
    const socket = connect(request);
    await time.settle();
    expect(statusesOf(socket)).toEqual([...statuses]);
  }
});

test("HttpServer passes a body in small parts that keep no larger buffer in memory", async () => {
  const sizes: number[] = [];
  const { time, connect } = startServer(async ({ body }) => {
    for await (const part of body!) sizes.push(part.buffer.byteLength);
    return new Response();
  });
  connect(post("Content-Length: 32768") + "x".repeat(32_768));
  await time.settle();
  expect(sizes).toEqual([16_384, 16_384]);
});

test("HttpServer closes a connection with a slow head or an unread response, but waits for a slow handler", async () => {
  const { time, connect } = startServer((request, remote) => (remote!.host === "patient" ? never : echo)(request, remote));
  const sockets = [connect("GET"), connect(GET, { window: 0 }), connect(GET, { host: "patient" })];
  for (let step = 0; step < 2; step++) {
    for (const socket of sockets) send(socket, " ");
    await time.settle();
    time.advance(IDLE_MS / 2);
  }
  expect(sockets.map(({ isClosed }) => isClosed)).toEqual([true, true, false]);
});

test.each([
  ["responses", () => new Response(new Uint8Array(300_000)), GET],
  ["bodies", never, post("Content-Length: 1000000") + "x".repeat(300_000)],
])("HttpServer limits unread %s at the expense of the address that has most", async (_name, serve, request) => {
  const { time, connect } = startServer(serve);
  const sockets = [];
  for (const host of ["light", ...Array(5).fill("heavy")]) {
    sockets.push(connect(request, { host, window: 0 }));
    await time.settle();
  }
  expect(sockets.map(({ isClosed }) => isClosed)).toEqual([false, true, true, true, false, false]);
});

test("HttpServer sends a single response that exceeds its limit", async () => {
  const { time, connect } = startServer(() => new Response(new Uint8Array(2e6)));
  const socket = connect(GET, { window: 0 });
  await time.settle();
  socket.read(Infinity);
  await time.settle();
  expect(socket.writtenBytes).toBeGreaterThan(2e6);
});

test("HttpServer limits the requests whose clients have left, and still serves other addresses", async () => {
  const { time, connect, counts } = startServer(never, { connectionsMax: 5 });
  for (const host of [...Array(30).fill("leaves"), "other"]) {
    const socket = connect(GET, { host });
    await time.settle();
    socket.destroy();
  }
  expect(counts.started).toBe(2 * 5 + 1);
});

test("HttpServer asks for events only while the client reads, and cancels them when it leaves", async () => {
  const events: string[] = [];
  const body = new ReadableStream({
    pull: (controller) => (events.push("pull"), controller.enqueue(new Uint8Array(1_000))),
    cancel: () => void events.push("cancel"),
  }, { highWaterMark: 0 });
  const { time, connect } = startServer(() => new Response(body, { headers: { "content-type": "text/event-stream" } }));
  const socket = connect(GET, { window: 1_500 });
  await time.settle();
  socket.destroy();
  await time.settle();
  expect(events).toEqual(["pull", "pull", "cancel"]);
});

test("HttpServer.close() closes idle connections at once, and busy ones after a time", async () => {
  const { time, connect, server } = startServer(never);
  const [idle, busy] = [connect(), connect(GET)];
  await time.settle();
  server.close();
  await time.settle();
  expect([idle.isClosed, busy.isClosed]).toEqual([true, false]);
  time.advance(2_000);
  expect([busy.isClosed, time.pending]).toEqual([true, 0]);
});

test("HttpServer does not let a client wait that uses TLS, or ends its lines with LF", async () => {
  const { time, connect } = startServer(echo);
  const sockets = [connect("\x16\x03\x01\x02\x00\x01"), connect("GET / HTTP/1.0\n\n")];
  await time.settle();
  expect(sockets.map(statusesOf)).toEqual([[400], [400]]);
});
