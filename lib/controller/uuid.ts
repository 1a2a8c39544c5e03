/** Creates random ids in Kafka's text form. They are not suitable as secrets. */
import type { Io } from "../io/io.ts";
import type { Uuid } from "../protocol/ids.ts";
import { uuidFromBytes } from "../protocol/mod.ts";

/** Returns a version 4 UUID (RFC 9562). Its base64 form never starts with "-", which command-line tools would mistake for an option. */
export function randomUuid(io: Io): Uuid {
  const random = io.random("uuid");
  for (;;) {
    const bytes = random.bytes(16);
    bytes[6] = (bytes[6]! & 0x0f) | 0x40;
    bytes[8] = (bytes[8]! & 0x3f) | 0x80;
    const id = uuidFromBytes(bytes);
    if (!id.startsWith("-")) return id;
  }
}
