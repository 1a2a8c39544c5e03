/**
 * Reads the head of an HTTP/1.1 request and writes the head of a response (RFC 9112). Refuses every request whose end a proxy could
 * find at another place.
 */
import { USE_HTTPS } from "../../errors.ts";

/** Limits for the request line with all headers. */
export const HEAD_BYTES_MAX = 16 * 1024;
const HEADERS_MAX = 100;
/** Maximum size of a request body. The admin API enforces its own, lower limit. */
export const BODY_BYTES_MAX = 1536 * 1024;
/** Host in the URL of a request without a `Host` header. HTTP/1.0 allows this, and health checks of load balancers use it. */
const DEFAULT_HOST = "localhost";

const REQUEST_LINE = /^([A-Z]{1,20}) (?:https?:\/\/([^/ ]+))?(\/[!-~\x80-\xff]*) HTTP\/1\.([01])$/;
const HEADER_LINE = /^([\w!#$%&'*+.^`|~-]+):([\t -~\x80-\xff]*)$/;
/** A proxy could take the line end after an unclosed quote for a part of the extension. Like llhttp, this accepts no spaces around a name. */
const CHUNK_LINE = /^([\da-f]{1,16})(?:;[\w!#$%&'*+.^`|~-]+(?:=[\w!#$%&'*+.^`|~-]+|="(?:[\t !#-[\]-~]|\\[\t -~])*")?)*$/i;
const HOST = /^(?:[\w.~-]+|\[[\da-f:.]+\])(?::\d*)?$/i;
/** The Fetch API cannot represent these. */
const FORBIDDEN_METHODS = ["CONNECT", "TRACE", "TRACK"];
/** The first byte that a TLS client sends. */
const TLS_HANDSHAKE = 22;

/** The server answers the request with this status and closes the connection. */
export class BadRequest extends Error {
  override readonly name = "BadRequest";

  constructor(readonly status: number, message: string) {
    super(message);
  }
}

export const bodyTooLarge = () => new BadRequest(413, "The body is too large: send several smaller requests");

export interface RequestHead {
  readonly method: string;
  readonly url: string;
  readonly headers: Headers;
  readonly bodyBytes: number | "chunked";
  /** Whether the client waits for status 100 before it sends the body. */
  readonly expectsContinue: boolean;
  readonly isHttp10: boolean;
  /** Whether the connection closes after the response. */
  readonly isLast: boolean;
}

/** @param text one character for each byte, without the empty line at the end. @throws {BadRequest} */
export function parseHead(text: string, scheme: "http" | "https"): RequestHead {
  const [first, ...lines] = text.replace(/^\r\n/, "").split("\r\n", HEADERS_MAX + 2);
  const [, method, authority, target, minorVersion] = REQUEST_LINE.exec(first!) ?? [];
  if (method === undefined) throw new BadRequest(400, 'The request line is invalid: send one such as "GET /readyz HTTP/1.1"');
  if (FORBIDDEN_METHODS.includes(method)) throw new BadRequest(501, `This server does not support the method ${method}`);
  if (lines.length > HEADERS_MAX) throw new BadRequest(431, `The request has more than ${HEADERS_MAX} headers: send fewer`);
  const headers = new Headers();
  for (const line of lines) {
    const [, name, value] = HEADER_LINE.exec(line) ?? [];
    if (name === undefined) throw new BadRequest(400, 'A header is invalid: send each one as "Name: value" on one line');
    headers.append(name, value!);
  }
  // `Headers` joins repeated headers with a comma, so the checks below refuse them.
  const host = authority ?? (headers.get("host") || DEFAULT_HOST);
  const url = `${scheme}://${host}${target!.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16)}`)}`;
  if (!HOST.test(host) || !URL.canParse(url)) throw new BadRequest(400, "The Host header is invalid: send a host name or an IP address");
  const isHttp10 = minorVersion === "0";
  const expectation = isHttp10 ? undefined : headers.get("expect")?.toLowerCase();
  const expectsContinue = expectation === "100-continue";
  if (expectation !== undefined && !expectsContinue) throw new BadRequest(417, 'The header "Expect" must be "100-continue" or absent');
  const isLast = isHttp10 || /\bclose\b/i.test(headers.get("connection") ?? "");
  return { method, url, headers, bodyBytes: bodyBytesOf(headers, isHttp10), expectsContinue, isHttp10, isLast };
}

/** Refuses the start of a head or line whose client would otherwise wait for the timeout. @throws {BadRequest} */
export function refuseEndless(start: Buffer): void {
  if (start[0] === TLS_HANDSHAKE) throw new BadRequest(400, "This port does not use TLS: use http:// instead of https://");
  if (start[0] === 0) throw new BadRequest(400, "This port expects HTTP: connect Kafka clients and other nodes to their own ports");
  if (start.includes("\n\n")) throw new BadRequest(400, "A line ends with LF alone: end each one with CR LF");
}

function bodyBytesOf(headers: Headers, isHttp10: boolean): number | "chunked" {
  const [length, coding] = [headers.get("content-length"), headers.get("transfer-encoding")];
  if (coding?.toLowerCase() === "chunked" && length === null && !isHttp10) return "chunked";
  if (coding !== null || !/^\d+$/.test(length ?? "0")) {
    throw new BadRequest(400, 'The length of the body is unclear: send either one "Content-Length" or "Transfer-Encoding: chunked"');
  }
  if (Number(length) > BODY_BYTES_MAX) throw bodyTooLarge();
  return Number(length);
}

/** Returns the size in the line that starts a chunk. @throws {BadRequest} */
export function parseChunkSize(line: string): number {
  const [, digits] = CHUNK_LINE.exec(line) ?? [];
  if (digits === undefined) throw new BadRequest(400, "A chunk of the body has no valid size");
  return parseInt(digits, 16);
}

/** Clients ignore these texts, so the rare ones are left out. */
const REASONS: Readonly<Record<number, string>> = {
  200: "OK",
  201: "Created",
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  409: "Conflict",
  500: "Internal Server Error",
  503: "Service Unavailable",
};

/** @param own headers that replace those of the response. */
export function responseHead({ status, headers }: Response, own: Readonly<Record<string, string>>): Uint8Array {
  const lines = [...[...headers].filter(([name]) => !Object.hasOwn(own, name)), ...Object.entries(own)];
  const text = lines.map(([name, value]) => `${name}: ${value}\r\n`).join("");
  return Buffer.from(`HTTP/1.1 ${status} ${REASONS[status] ?? ""}\r\n${text}\r\n`, "latin1");
}

/**
 * Returns the response to the first bytes of a client without TLS on a port with TLS, or null if they are not HTTP. Only the console's
 * page is redirected. A program would otherwise keep sending its password unencrypted, and a health probe would take it for a success.
 */
export function useHttpsResponse(start: Buffer): string | null {
  const head = start.toString("latin1", 0, HEAD_BYTES_MAX);
  if (!/^[A-Z]{3,7} \//.test(head)) return null;
  const host = head.startsWith("GET / ") ? /\r\nhost: ([\w.:[\]-]{1,300})\r\n/i.exec(head)?.[1] : undefined;
  const status = host === undefined ? "400 Bad Request" : `307 Temporary Redirect\r\nlocation: https://${host}/`;
  return `HTTP/1.1 ${status}\r\ncontent-type: text/plain\r\ncontent-length: ${USE_HTTPS.length}\r\nconnection: close\r\n\r\n${USE_HTTPS}`;
}
