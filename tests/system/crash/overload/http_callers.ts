/** Callers that try to exhaust a node over HTTP. */
import { connect } from "node:tls";
import { authorizationOf, type Caller, repeat, request, type Target, WRITER_TOPIC } from "./target.ts";
import { lasts } from "../../../support/wait.ts";

/** Time after which a caller gives up a connection that the node has kept open. */
const HOLD_MS = 10_000;
/** Pause before the next connection. */
const RECONNECT_MS = 200;

/** Returns a caller with `count` connections that each send a text, never read, and connect again after their end. */
const sendWithoutReading = (count: number, textOf: (target: Target) => string): Caller => async (target, stop) => {
  const bytes = Buffer.from(textOf(target));
  const hold = async (index: number) => {
    const socket = connect({ ...target.nodes[index % target.nodes.length]!.http, ca: target.ca }, () => socket.pause().write(bytes));
    const { promise, resolve } = Promise.withResolvers<unknown>();
    const timer = setTimeout(resolve, HOLD_MS);
    stop.addEventListener("abort", resolve);
    socket.on("error", resolve).on("close", resolve);
    await promise;
    stop.removeEventListener("abort", resolve);
    clearTimeout(timer);
    socket.destroy();
    await lasts(RECONNECT_MS);
  };
  await Promise.all(Array.from({ length: count }, (_, index) => repeat(stop, () => hold(index))));
};

const head = (line: string, ...headers: string[]): string => [`${line} HTTP/1.1`, "Host: localhost", ...headers, "", ""].join("\r\n");

/** No login: pipelines requests that `node:http` would answer by itself. */
export const pipelineExpect = sendWithoutReading(10, () => head("GET /", "Expect: x").repeat(50_000));

/** No login: requests the console, which is the largest response that needs no login. */
export const leaveConsoleUnread = sendWithoutReading(100, () => head("GET /").repeat(4));

/** No ACL: sends most of a large body. */
export const leaveBodyUnfinished = sendWithoutReading(100, ({ nobody }) => {
  const headers = [`Authorization: ${authorizationOf(nobody)}`, "Content-Type: application/json", "Content-Length: 1000000"];
  return head("POST /v1/topics", ...headers) + " ".repeat(999_000);
});

/** May read one topic: requests records and live tails. */
export const leaveRecordsUnread = sendWithoutReading(100, ({ writer }) => {
  const paths = ["partitions/0/records?limit=1000&maxBytes=1048576", "records?limit=1000", "tail"];
  return paths.map((path) => head(`GET /v1/topics/${WRITER_TOPIC}/${path}`, `Authorization: ${authorizationOf(writer)}`)).join("");
});

/** No ACL: sends bodies in which each of many elements is invalid. */
export const sendInvalidElements: Caller = (target, signal) => {
  const zeros = Array(520_000).fill(0);
  const bodies = [
    ["PUT", "/v1/topics/t/partitions", JSON.stringify({ count: 2, replicas: zeros })],
    ["POST", "/v1/topics", JSON.stringify({ topics: zeros })],
    ["POST", "/v1/topics", JSON.stringify({ topics: Array(340_000).fill({}) })],
  ] as const;
  return repeat(signal, async (round) => {
    for (const [method, path, body] of bodies) await (await request(target, round, target.nobody, path, { method, body, signal })).text();
  });
};

/** No login: tries passwords on 20 connections. */
export const guessPasswords: Caller = async (target, signal) => {
  const guess = async (round: number) =>
    await (await request(target, round, { username: target.nobody.username, password: crypto.randomUUID() }, "/v1/me", { signal })).text();
  await Promise.all(Array.from({ length: 20 }, () => repeat(signal, guess)));
};

export const HTTP_CALLERS = {
  pipelineExpect,
  leaveConsoleUnread,
  leaveBodyUnfinished,
  leaveRecordsUnread,
  sendInvalidElements,
  guessPasswords,
};
