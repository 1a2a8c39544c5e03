/**
 * Measures how much memory the decoder needs in the worst case. Decodes each array of each message with as many minimal elements as the
 * decoder accepts, and prints a list of {@link HeapGrowth} as JSON. Runs in a separate process, because garbage collection is faster in a small heap.
 *
 * Usage: `bun tests/unit/protocol/messages/heap_growth.ts [ARRAYS]`. `ARRAYS` limits the number of arrays, those with the highest estimate first.
 */
import { heapStats } from "bun:jsc";
import {
  APIS,
  bytesMin,
  decode,
  DecodeError,
  elementMemory,
  encode,
  type Layout,
  layoutOf,
  MEMORY_BYTES_FREE,
  MEMORY_PER_BYTE_MAX,
  type Message,
  Reader,
  type Shape,
  Writer,
  ZERO_UUID,
} from "../../../../lib/protocol/mod.ts";

/** Array lengths to try, until the decoder accepts one. Long arrays are measured more precisely. */
const COUNTS = [30_000, 10_000, 3_000, 1_000, 300, 100];
/** The heap grows in steps, so an object can take up to twice its size. */
const ROUNDED_UP = 2;

export interface HeapGrowth {
  readonly array: string;
  /** Memory that the decoder expects to need per byte of the message. */
  readonly estimate: number;
  readonly frameBytes: number;
  readonly grownBytes: number;
  /** Limit for `grownBytes`. */
  readonly bytesMax: number;
}

interface Tried {
  readonly message: Message<unknown, unknown>;
  readonly path: readonly string[];
  /** Memory that the decoder expects to need per byte of the message. */
  readonly estimate: number;
}

/** Returns all arrays in a message, including nested ones. */
function arrays(message: Message<unknown, unknown>, layout: Layout, path: readonly string[] = []): Tried[] {
  return layout.slots.filter((slot) => slot.present).flatMap(({ name, shape }) => {
    const inner = shape.kind === "array" ? shape.of : shape;
    const below = inner.kind === "struct" ? arrays(message, inner.layout, [...path, name]) : [];
    if (shape.kind !== "array") return below;
    const estimate = elementMemory(shape.of) / bytesMin(shape.of, layout.flexible);
    return [{ message, path: [...path, name], estimate }, ...below];
  });
}

/** Returns the smallest value of a type that needs memory: an empty value, not null. */
function shortest(shape: Shape): unknown {
  switch (shape.kind) {
    case "struct":
      return structWith(shape.layout, [], 0);
    case "array":
      return [];
    case "bool":
      return false;
    case "uuid":
      return ZERO_UUID;
    case "string":
      return "";
    case "bytes":
    case "records":
      return new Uint8Array(0);
    default:
      return 0;
  }
}

/** Returns a struct in which the array at `path` has `count` elements. Enclosing arrays have one element. */
function structWith(layout: Layout, path: readonly string[], count: number): Record<string, unknown> {
  return Object.fromEntries(layout.slots.map(({ name, present, shape, fallback, tag }) => {
    if (!present || name !== path[0] && tag !== null) return [name, fallback];
    if (name !== path[0]) return [name, shortest(shape)];
    if (path.length === 1 && shape.kind === "array") return [name, Array.from({ length: count }, () => shortest(shape.of))];
    const inner = shape.kind === "array" ? shape.of : shape;
    if (inner.kind !== "struct") throw new Error(`"${name}" leads nowhere`);
    const value = structWith(inner.layout, path.slice(1), count);
    return [name, shape.kind === "array" ? [value] : value];
  }));
}

function heapBytes(): number {
  Bun.gc(true);
  const { heapSize, extraMemorySize } = heapStats();
  return heapSize + extraMemorySize;
}

function heapGrowth(make: () => unknown): number {
  const before = heapBytes();
  const held = make();
  const grown = heapBytes() - before;
  if (held === undefined) throw new Error("Nothing was made");
  return grown;
}

/** Returns the longest message that the decoder accepts. */
function largest({ message, path }: Tried): Uint8Array {
  const layout = layoutOf(message, message.maxVersion);
  const writer = new Writer();
  for (const count of COUNTS) {
    encode(message, message.maxVersion, structWith(layout, path, count), writer);
    const frame = writer.finishJoined().slice();
    try {
      decode(message, message.maxVersion, new Reader(frame));
      return frame;
    } catch (error) {
      if (!(error instanceof DecodeError) || !/too much memory/.test(error.message)) throw error;
    }
  }
  throw new Error(`Even a few elements of ${message.name} ${path.join(".")} are refused`);
}

function measured(tried: Tried): HeapGrowth {
  const { message, path, estimate } = tried;
  const frame = largest(tried);
  // Uses the smallest of three results, because other work such as compilation can also use memory.
  const grownBytes = Math.min(...[1, 2, 3].map(() => heapGrowth(() => decode(message, message.maxVersion, new Reader(frame)))));
  const bytesMax = ROUNDED_UP * (MEMORY_BYTES_FREE + MEMORY_PER_BYTE_MAX * frame.length);
  return { array: `${message.name} ${path.join(".")}`, estimate, frameBytes: frame.length, grownBytes, bytesMax };
}

if (import.meta.main) {
  const tried = APIS.flatMap(({ request, response }) =>
    [request, response].flatMap((message: Message<unknown, unknown>) => arrays(message, layoutOf(message, message.maxVersion)))
  ).sort((a, b) => b.estimate - a.estimate).slice(0, Number(process.argv[2] ?? Infinity));
  console.log(JSON.stringify(tried.map(measured)));
}
