/**
 * Limits the size of the settings:
 * - Per request. A request becomes one Raft entry, and an entry above the message limit between nodes would block all later ones. The size
 *   of the request is no bound: appending one item to a list writes the whole list.
 * - In total. A node cannot receive a snapshot of more than 1 GiB.
 */
import { refused, type Result } from "../commands.ts";

const CONFIG_BYTES_PER_REQUEST_MAX = 32 * 1024 * 1024;
const CONFIG_BYTES_MAX = 256 * 1024 * 1024;

type Configs = Iterable<readonly [key: string, value: string | null]>;

function bytesOf(name: string, configs: Configs): number {
  let bytes = Buffer.byteLength(name);
  for (const [key, value] of configs) bytes += Buffer.byteLength(key) + Buffer.byteLength(value ?? "");
  return bytes;
}

/** Returns the size of a resource's name and settings, or 0 if the resource has no settings. */
export const configBytesOf = (name: string, configs: ReadonlyMap<string, string>): number =>
  configs.size === 0 ? 0 : bytesOf(name, configs);

export class ConfigBudget {
  #writtenBytes = 0;
  #totalBytes: number;

  /** @param totalBytes size of all settings before the request. */
  constructor(totalBytes: number) {
    this.#totalBytes = totalBytes;
  }

  /**
   * Counts the settings that the request writes for a resource. Returns an error that begins with `cannot` if they exceed a limit.
   * @param addedBytes change of the total size. If it is 0 or negative, the total may be above its limit.
   */
  take(cannot: string, name: string, written: Configs, addedBytes: number): Result<never> | null {
    const writtenBytes = this.#writtenBytes + bytesOf(name, written);
    if (writtenBytes > CONFIG_BYTES_PER_REQUEST_MAX) {
      const why = `a request can write at most ${CONFIG_BYTES_PER_REQUEST_MAX} bytes of settings, use several requests`;
      return refused("POLICY_VIOLATION", `${cannot}: ${why}`);
    }
    if (addedBytes > 0 && this.#totalBytes + addedBytes > CONFIG_BYTES_MAX) {
      const why = `the cluster has ${this.#totalBytes} of at most ${CONFIG_BYTES_MAX} bytes of settings, delete or shorten other settings`;
      return refused("POLICY_VIOLATION", `${cannot}: ${why}`);
    }
    this.#writtenBytes = writtenBytes;
    this.#totalBytes += addedBytes;
    return null;
  }
}
