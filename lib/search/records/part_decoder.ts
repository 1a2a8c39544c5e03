/** Decodes the keys and values of one request: with the decoders that the request names, and otherwise with the schema registry. */
import type { Call } from "../../broker/mod.ts";
import { type DecodeBytes, InvalidPayload, loadDecoder, type RecordDecoder } from "../../formats/mod.ts";
import { nextTurn } from "../../io/mod.ts";
import type { RegistryServices } from "../../registry/mod.ts";
import { type DecodedPart, type DecodedParts, mayHaveSchemaId, SchemaDecoder } from "../../registry/records/mod.ts";
import type { PeekedRecord } from "./peek.ts";

export interface PartDecoder {
  /** Returns false if no record of a decompressed batch needs decoding. */
  appliesTo(records: Uint8Array, count: number): boolean;
  decode(record: PeekedRecord): Promise<DecodedParts>;
}

const TURN_MS = 10;

type Choice = Readonly<Partial<Record<"keyDecoder" | "valueDecoder", RecordDecoder | undefined>>>;

/** Call this after the end of the read is known, so that no record has a newer schema. */
export async function partDecoder(services: RegistryServices, topic: string, choice: Choice, call: Call): Promise<PartDecoder> {
  const schemas = SchemaDecoder.of(services, topic, call);
  const decodeKey = choice.keyDecoder && await loadDecoder(choice.keyDecoder);
  const decodeValue = choice.valueDecoder && await loadDecoder(choice.valueDecoder);
  const { clock } = services.io;
  let turnEndsAt = clock.mono() + TURN_MS;
  const inTurn = async (decode: DecodeBytes, bytes: Uint8Array) => {
    if (clock.mono() >= turnEndsAt) {
      await nextTurn(services.io);
      turnEndsAt = clock.mono() + TURN_MS;
    }
    return decoded(decode, bytes);
  };
  return {
    appliesTo: (records, count) => (decodeKey ?? decodeValue) !== undefined || schemas !== null && mayHaveSchemaId(records, count),
    async decode({ key, value, headers }) {
      const parts = await schemas?.decode({ key: decodeKey ? null : key, value: decodeValue ? null : value, headers }) ?? {};
      if (decodeKey && key) parts.key = await inTurn(decodeKey, key);
      if (decodeValue && value) parts.value = await inTurn(decodeValue, value);
      return parts;
    },
  };
}

function decoded(decode: DecodeBytes, bytes: Uint8Array): DecodedPart {
  const noSchema = { schemaId: null, subject: null, version: null };
  try {
    return { ...noSchema, json: decode(bytes), problem: null };
  } catch (error) {
    if (!(error instanceof InvalidPayload)) throw error;
    return { ...noSchema, json: null, problem: error.message };
  }
}
