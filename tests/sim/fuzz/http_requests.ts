/** Generates the bytes of pipelined HTTP requests: valid ones, the known forms of request smuggling, and damaged ones. */
import { BODY_BYTES_MAX, HEAD_BYTES_MAX } from "../../../lib/io/real/http/messages.ts";
import type { Draws } from "../../../lib/sim/random.ts";
import { mutate, spliced } from "./mutate.ts";

/** The handler answers a request for this path without reading its body. */
export const UNREAD_PATH = "/unread";

const SMUGGLED = "GET /smuggled HTTP/1.1\r\nHost: a\r\n\r\n";
const BODIES = ["", "a", "hello", "\r\n", "\n\n", "0\r\n\r\n", "\0\x16\xff", SMUGGLED, `0\r\n\r\n${SMUGGLED}`];
const SEPARATORS = [
  "\r",
  "\n",
  "\r\n",
  "\n\n",
  "\r\n\r\n",
  " ",
  "\t",
  "\v",
  "\f",
  "\0",
  "\x16",
  "\x7f",
  "\x85",
  "\xa0",
  ":",
  ",",
  ";",
  '"',
  "0",
];
const ODD_TARGETS = [
  "*",
  "a:1",
  "//a",
  "/\xc3\xa9",
  "/a b",
  "/%",
  "/#",
  "/\\",
  "http://a",
  "http://u@a/",
  "https://[::1]:1/",
  "http://a:99999/",
];
const ODD_CODINGS = ["Chunked", "chunked, chunked", "gzip, chunked", "chunked, gzip", "identity", "xchunked", '"chunked"', "chunked;a", ""];
const ODD_EXTENSIONS = [";", ";a", ";a=b", ';a="b;c"', ';a="', ';a="\\"', "; a", " ;a", " ", ";a\n", ";a\r", `;${"a".repeat(254)}`];
const HEADERS = [
  ...["close", "keep-alive", "Close, TE", "x-close", "upgrade", "content-length"].map((value) => `Connection: ${value}`),
  ...["100-continue", "100-Continue", "x", ""].map((value) => `Expect: ${value}`),
  ...["b", "", "a/b", "[::1]:80"].map((value) => `Host: ${value}`),
  ...["0", "5", `${BODY_BYTES_MAX + 1}`].map((value) => `Content-Length: ${value}`),
  "Transfer-Encoding: chunked",
  "Transfer_Encoding: chunked",
  "Connection: upgrade\r\nUpgrade: h2c",
  "Cookie: a\r\nCookie: b",
  "A:",
  "A: \t b\xff \t",
  "A: b\r\n c",
];

export function someRequests(draws: Draws): Uint8Array {
  const oddFraction = draws.pick([0, 0.02, 0.15]);
  const requests = Array.from({ length: draws.pick([1, 2, 3, 12]) }, () => someRequest(draws, oddFraction));
  const bytes = new Uint8Array(Buffer.from(requests.join(""), "latin1"));
  if (draws.chance(0.2)) return mutate(bytes, draws);
  if (draws.chance(0.7)) return bytes;
  return spliced(bytes, draws.below(bytes.length), draws.below(2), Buffer.from(draws.pick(SEPARATORS), "latin1"));
}

/** Returns the usual text, or sometimes one of the odd ones. */
type Vary = (usual: string, odd: readonly string[]) => string;

function someRequest(draws: Draws, oddFraction: number): string {
  const vary: Vary = (usual, odd) => draws.chance(oddFraction) ? draws.pick(odd) : usual;
  const method = vary(draws.pick(["POST", "POST", "PUT", "GET", "DELETE"]), ["HEAD", "OPTIONS", "TRACE", "CONNECT", "PRI", "get", "X"]);
  const target = vary(draws.pick(["/", "/", "/a?b=c", "http://b/", UNREAD_PATH]), ODD_TARGETS);
  const version = vary("HTTP/1.1", ["HTTP/1.0", "HTTP/1.0", "HTTP/1.2", "HTTP/2.0", "http/1.1", ""]);
  const { framing, body } = method === "GET" && draws.chance(0.8) ? { framing: [], body: "" } : someBody(draws, vary);
  const headers = ["Host: a", ...framing];
  while (draws.chance(0.2)) headers.splice(draws.below(headers.length + 1), 0, draws.pick(HEADERS));
  if (draws.chance(0.01)) headers.push(...Array(96 + draws.below(6)).fill("A: b"));
  const lines = [`${vary("", ["\r\n", "\r\n\r\n", "\n", " "])}${method} ${target} ${version}`, ...headers];
  // Brings the head to its limit, give or take a few bytes.
  if (draws.chance(0.01)) lines.push("A: ".padEnd(HEAD_BYTES_MAX - lines.join("\r\n").length - draws.below(5), "b"));
  return [...lines, ""].map((line) => line + vary("\r\n", ["\r\n", "\r\n", ...SEPARATORS.slice(0, 5)])).join("") + body;
}

function someBody(draws: Draws, vary: Vary): { readonly framing: readonly string[]; readonly body: string } {
  const somePart = () => draws.chance(0.01) ? "x".repeat(draws.below(3 * HEAD_BYTES_MAX)) : draws.pick(BODIES);
  const header = (name: string, value: string) =>
    `${vary(name, [name.toLowerCase(), ` ${name}`, `${name} `, `${name}\t`])}:${vary(" ", SEPARATORS)}${value}${vary("", SEPARATORS)}`;
  const oddNumbers = (
    text: string,
  ) => [`+${text}`, `-${text}`, `0x${text}`, `00${text}`, `${text}, ${text}`, `${text}e0`, "", `1${text.padStart(16, "0")}`];
  if (draws.chance(0.5)) {
    const body = somePart();
    return { framing: [header("Content-Length", vary(`${body.length}`, oddNumbers(`${body.length}`)))], body };
  }
  const parts = [...Array.from({ length: draws.below(4) }, somePart).filter((part) => part !== ""), ""];
  const chunks = parts.map((part) => {
    const size = part.length.toString(16);
    const sizeLine = vary(size, oddNumbers(size)) + vary("", ODD_EXTENSIONS) + vary("\r\n", SEPARATORS);
    return sizeLine + part + vary("\r\n", ["", "\n", "xx", "A: b\r\n\r\n"]);
  });
  return { framing: [header("Transfer-Encoding", vary("chunked", ODD_CODINGS))], body: chunks.join("") };
}
