/**
 * Reads the dead letters of a queue, and finds the records that they stand for. Everyone who may write the dead-letter topic can forge a
 * letter. So an origin must be a topic of the queue, and is read with the caller's rights.
 */
import type { Call, PartitionName } from "../../broker/mod.ts";
import { DEAD_LETTER_HEADERS, type RecordHeader } from "../../protocol/mod.ts";
import type { TopicImage } from "../../state/mod.ts";
import { checkPermission } from "../../http/callers/mod.ts";
import type { QueueState } from "../lag.ts";
import { peek, type Peeked, type PeekedRecord } from "../../search/records/mod.ts";
import { Refused } from "../../http/api/mod.ts";
import type { QueueServices } from "../services.ts";
import { copyOf } from "./member.ts";

const PAGE = { limit: 1_000, maxBytes: 256 * 1024, isCommittedOnly: false };
const HEADER_PREFIX = "__dlq.errors.";
/** A header's text is cut at this size. It holds every group id. */
const TEXT_BYTES_MAX = 32 * 1024;
/** Time by which the clock of a producer may be ahead. */
const CLOCK_DIFFERENCE_MS = 60_000;

export interface Origin extends PartitionName {
  readonly offset: number;
}

/** Returns the dead-letter topic of a queue. @throws {Refused} if there is none. @throws {Denied} if the caller may not read it. */
export function deadLetterTopicFor({ shares, controller, authorizer }: QueueServices, groupId: string, { caller }: Call): TopicImage {
  const name = shares.configOf(groupId).deadLetterTopic;
  if (name !== null) checkPermission(authorizer, caller, "read", "topic", name);
  const topic = controller.image.topics.get(name ?? "");
  if (topic !== undefined) return topic;
  throw new Refused("RESOURCE_NOT_FOUND", `Queue "${groupId}" has no dead-letter topic: "barnabas queue create" adds one`);
}

/** Returns what the headers of a letter say. A part is null if its header is missing or invalid. */
export function factsOf({ headers }: PeekedRecord) {
  const text = (name: keyof typeof DEAD_LETTER_HEADERS) => {
    const value = headers.findLast(({ key }) => key === DEAD_LETTER_HEADERS[name])?.value;
    return value ? new TextDecoder().decode(value.subarray(0, TEXT_BYTES_MAX)) : null;
  };
  const number = (name: keyof typeof DEAD_LETTER_HEADERS) => /^\d{1,15}$/.test(text(name) ?? "") ? Number(text(name)) : null;
  const [topic, partition, offset] = [text("topic"), number("partition"), number("offset")];
  const origin: Origin | null = topic === null || partition === null || offset === null ? null : { topic, partition, offset };
  return { groupId: text("group"), origin, deliveryCount: number("deliveryCount"), reason: text("message") };
}

export const ownHeaders = ({ headers }: PeekedRecord): RecordHeader[] => headers.filter(({ key }) => !key.startsWith(HEADER_PREFIX));

/** Reads the records from `from` on, from whichever node leads the partition. */
export function readPage(
  services: QueueServices,
  name: PartitionName,
  from: number,
  call: Call,
  unpackedBytesMax: number,
): Promise<Peeked> {
  const partition = { ...name, highWatermark: Infinity, lastStableOffset: Infinity };
  return peek(services, partition, { ...PAGE, from }, call, unpackedBytesMax);
}

/** Finds the original records of dead letters. Use it only within `withReadMemory`. */
export class Originals {
  readonly #services: QueueServices;
  readonly #partitions: ReadonlySet<string>;
  readonly #call: Call;
  readonly #unpackedBytesMax: number;
  /** The latest read. Consecutive letters often come from the same batch. */
  #page: Peeked & Origin | null = null;

  constructor(services: QueueServices, { partitions }: QueueState, call: Call, unpackedBytesMax: number) {
    this.#services = services;
    this.#partitions = new Set(partitions.map(({ topic, partition }) => `${topic}/${partition}`));
    this.#call = call;
    this.#unpackedBytesMax = unpackedBytesMax;
  }

  /** Returns the key, the value and the headers of the original record, or why the letter cannot be sent back. */
  async of(letter: PeekedRecord): Promise<PeekedRecord | string> {
    const { origin, groupId } = factsOf(letter);
    if (origin === null || groupId === null) return "The record has no valid headers that name its origin";
    const { topic, partition, offset } = origin;
    if (!this.#partitions.has(`${topic}/${partition}`)) {
      return `The queue does not read partition ${partition} of "${topic}", or it was deleted`;
    }
    const headers = ownHeaders(letter);
    if (letter.key !== null || letter.value !== null) return { ...letter, headers };
    const noCopy = "The letter has no copy of its record";
    if (!this.#services.authorizer.allows(this.#call.caller, "read", "topic", topic)) return `${noCopy}, and you may not read "${topic}"`;
    try {
      const record = await this.#read(origin);
      // A topic that was deleted and created again has other records at the same offsets.
      const isSame = record !== undefined && Number(record.timestamp) <= Number(letter.timestamp) + CLOCK_DIFFERENCE_MS &&
        textOf(ownHeaders(record)) === textOf(headers);
      return isSame ? { ...copyOf(record), headers } : `${noCopy}, which is no longer at offset ${offset} of "${topic}"`;
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      return `${noCopy}. ${error.message}`;
    }
  }

  async #read(origin: Origin): Promise<PeekedRecord | undefined> {
    const { topic, partition, offset } = origin;
    const known = this.#page;
    if (known?.topic !== topic || known.partition !== partition || offset < known.offset || offset >= known.nextOffset) {
      this.#page = { ...origin, ...await readPage(this.#services, { topic, partition }, offset, this.#call, this.#unpackedBytesMax) };
    }
    return this.#page!.records.find((record) => record.offset === offset);
  }
}

const textOf = (headers: readonly RecordHeader[]): string => JSON.stringify(headers.map(({ key, value }) => [key, value?.toBase64()]));
