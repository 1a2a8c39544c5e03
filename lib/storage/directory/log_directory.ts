/** Names of log directories: `topics/<topic id in hex>/<partition>`. The id is in hex because base64 needs a case-sensitive file system. */
import type { Uuid } from "../../protocol/ids.ts";
import { uuidFromBytes, uuidToBytes } from "../../protocol/wire/mod.ts";

export const topicDirectoryName = (topicId: Uuid): string => uuidToBytes(topicId).toHex();

export const isUuidDirectory = (name: string): boolean => /^[0-9a-f]{32}$/.test(name);

export const uuidOfDirectory = (name: string): Uuid => uuidFromBytes(Uint8Array.fromHex(name));
