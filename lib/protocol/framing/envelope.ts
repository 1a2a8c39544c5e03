/** Encodes and decodes whole requests and responses: length prefix, header and body. Does no I/O. */
import { type HeaderOf, readResponseHeader, type RequestHeader, writeRequestHeader, writeResponseHeader } from "./header.ts";
import { decode, encode, type Message } from "../schema/mod.ts";
import { DecodeError, Reader, type Writer } from "../wire/mod.ts";
import { FRAME_PREFIX_BYTES } from "./frame.ts";

/**
 * Encodes a response with its length prefix and header. Large record data is not copied and must not change until the response is sent.
 * @throws {EncodeError} if a value does not fit its field. The partial response is then removed from the writer.
 */
export function encodeResponse<Response>(
  api: HeaderOf & { readonly response: Message<unknown, Response> },
  version: number,
  correlationId: number,
  response: Response,
  writer: Writer,
): Uint8Array[] {
  return frame(writer, () => {
    writeResponseHeader(writer, api, version, correlationId);
    encode(api.response, version, response, writer);
  });
}

/** Encodes a request with its length prefix and header. @throws {EncodeError} as `encodeResponse`. */
export function encodeRequest<Draft>(
  api: HeaderOf & { readonly request: Message<unknown, Draft> },
  header: Omit<RequestHeader, "apiKey">,
  request: Draft,
  writer: Writer,
): Uint8Array[] {
  return frame(writer, () => {
    writeRequestHeader(writer, api, header);
    encode(api.request, header.apiVersion, request, writer);
  });
}

/**
 * Returns the body of a response. `frame` has no length prefix. The record data in the result is a view into `frame`.
 * @throws {DecodeError} if the response is malformed or has another correlation id.
 */
export function decodeResponse<Read>(
  api: HeaderOf & { readonly response: Message<Read, never> },
  version: number,
  correlationId: number,
  frame: Uint8Array,
): Read {
  const reader = new Reader(frame);
  const answered = readResponseHeader(reader, api, version);
  if (answered !== correlationId) throw new DecodeError("response header", "correlationId", `is ${answered}, expected ${correlationId}`, 0);
  return decode(api.response, version, reader);
}

function frame(writer: Writer, write: () => void): Uint8Array[] {
  const length = writer.reserveInt32();
  try {
    write();
  } catch (error) {
    writer.reset();
    throw error;
  }
  writer.patchInt32(length, writer.byteLength - FRAME_PREFIX_BYTES);
  return writer.finish();
}
