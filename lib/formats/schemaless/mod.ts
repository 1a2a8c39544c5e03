/** Converts keys and values without a schema to JSON: the output of Java's serializers for numbers and UUIDs, MessagePack, and CBOR. */
import { InvalidPayload } from "../format.ts";

export const RECORD_DECODERS = ["int16", "int32", "int64", "float", "double", "uuid", "msgpack", "cbor"] as const;
export type RecordDecoder = typeof RECORD_DECODERS[number];

/** Returns JSON text with exact numbers. @throws {InvalidPayload} */
export type DecodeBytes = (bytes: Uint8Array) => string;

const DOCUMENT_BYTES_MAX = 4 * 1024 * 1024;

export async function loadDecoder(name: RecordDecoder): Promise<DecodeBytes> {
  if (name === "msgpack") return documents("MessagePack", (await import("./msgpack.ts")).msgpackJson);
  if (name === "cbor") return documents("CBOR", (await import("./cbor.ts")).cborJson);
  return (await import("./scalars.ts")).SCALAR_DECODERS[name];
}

function documents(format: string, decode: DecodeBytes): DecodeBytes {
  return (bytes) => {
    if (bytes.length > DOCUMENT_BYTES_MAX) throw new InvalidPayload(`the data has more than ${DOCUMENT_BYTES_MAX} bytes`);
    try {
      return decode(bytes);
    } catch (error) {
      // The libraries report malformed input with plain errors.
      throw error instanceof InvalidPayload ? error : new InvalidPayload(`the bytes are not ${format} (${(error as Error).message})`);
    }
  };
}
