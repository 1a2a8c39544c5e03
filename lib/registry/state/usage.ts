/** Counts the memory of the registry by topic and by principal, and decides what fits (docs/decisions/75_registry_memory.md). */
import { RegistryError } from "./errors.ts";

/** Parts of the node's memory for the registry. */
export const PARTS = {
  /** The subjects of one topic, in all contexts, may grow to this size. */
  topic: 1 / 8,
  /** All that one principal has added may grow to this size. */
  principal: 3 / 8,
  /** The registry may grow to this size. */
  additions: 1 / 2,
  /** Up to this size, the node keeps the text of every schema. It is above `additions`, because records may be replayed in another order. */
  allTexts: 9 / 16,
  /** Up to this size, the node keeps the texts of the topics that are within their limit. */
  fairTexts: 11 / 16,
  /** Above this size, the node gives up its copy. */
  copy: 3 / 4,
  /** The cache of parsed schemas. */
  parsed: 1 / 4,
} as const;

/** The memory of one version, setting or reserved id. */
export interface Charge {
  readonly bytes: number;
  /** Null for a reserved id, which outlives its subjects. */
  readonly topic: string | null;
  /** Undefined if another program has written the record. */
  readonly principal: string | undefined;
}

export class Usage {
  readonly #shareBytes: number;
  readonly #byTopic = new Map<string, number>();
  readonly #byPrincipal = new Map<string, number>();
  #bytes = 0;

  constructor(shareBytes: number) {
    this.#shareBytes = shareBytes;
  }

  /** @param sign -1 when the memory is released. */
  count({ bytes, topic, principal }: Charge, sign: 1 | -1): void {
    this.#bytes += sign * bytes;
    if (topic !== null) addTo(this.#byTopic, topic, sign * bytes);
    if (principal !== undefined) addTo(this.#byPrincipal, principal, sign * bytes);
  }

  /** Returns whether the registry stays within a part of the memory if it grows by `bytes`. */
  fits(part: keyof typeof PARTS, bytes = 0): boolean {
    return this.#bytes + bytes <= this.#limit(part);
  }

  /** Returns whether the node has room for a version with its text. */
  keepsText({ bytes, topic }: Charge): boolean {
    return this.fits("allTexts", bytes) ||
      (this.fits("fairTexts", bytes) && (this.#byTopic.get(topic!) ?? 0) + bytes <= this.#limit("topic"));
  }

  /** @throws {RegistryError} if the addition would exceed the limit of its topic, of its principal, or of the registry. */
  checkAddition({ bytes, topic, principal }: Charge): void {
    const check = (part: keyof typeof PARTS, usedBytes: number | undefined, what: string) => {
      if ((usedBytes ?? 0) + bytes <= this.#limit(part)) return;
      const limit = `${(this.#limit(part) / 2 ** 20).toFixed(1)} MiB`;
      throw new RegistryError("not-permitted", `Cannot store the change: ${what} would need more than ${limit} of memory. ${MAKE_ROOM}`);
    };
    check("topic", this.#byTopic.get(topic!), `the subjects of topic "${topic}"`);
    check("principal", this.#byPrincipal.get(principal!), `the schemas of ${principal}`);
    check("additions", this.#bytes, "the registry");
  }

  #limit(part: keyof typeof PARTS): number {
    return this.#shareBytes * PARTS[part];
  }
}

export const MAKE_ROOM = 'Delete unused subjects permanently, or raise "memory.limit.bytes" on all nodes';

/** Estimates the memory of a value that was parsed from JSON. One character outside ASCII can double the size of all its texts. */
export function bytesOf(value: unknown): number {
  let [bytes, length, width] = [0, 0, 1];
  for (const pending = [value]; pending.length > 0; bytes += VALUE_BYTES) {
    const next = pending.pop();
    if (typeof next === "string") {
      length += next.length;
      if (/[\u0080-\uffff]/.test(next)) width = 2;
    } else if (typeof next === "object" && next !== null) {
      const keys = Array.isArray(next) ? [] : Object.keys(next);
      bytes += OBJECT_BYTES + keys.length * KEY_BYTES;
      for (const member of [...keys, ...Object.values(next)]) pending.push(member);
    }
  }
  return bytes + length * width;
}

const VALUE_BYTES = 40;
const OBJECT_BYTES = 48;
/** The runtime creates a description of the object's shape for each new key. */
const KEY_BYTES = 160;

function addTo(sums: Map<string, number>, key: string, bytes: number): void {
  const sum = (sums.get(key) ?? 0) + bytes;
  if (sum === 0) sums.delete(key);
  else sums.set(key, sum);
}
