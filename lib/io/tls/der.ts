/** Splits DER bytes into elements (X.690). Keeps the original bytes, which the name of a certificate's subject depends on. */

export interface Element {
  readonly tag: number;
  readonly content: Uint8Array;
  /** Tag, length and content. */
  readonly encoded: Uint8Array;
}

const CONSTRUCTED = 0x20;

/** Returns the element that starts at `start`. @throws {Error} if it is incomplete. */
export function elementAt(bytes: Uint8Array, start = 0): Element {
  const first = bytes[start + 1] ?? 0;
  const contentAt = start + 2 + (first < 0x80 ? 0 : first - 0x80);
  const length = first < 0x80 ? first : bytes.subarray(start + 2, contentAt).reduce((sum, byte) => sum * 256 + byte, 0);
  const end = contentAt + length;
  if (first === 0x80 || end > bytes.length) throw new Error("the DER encoding is invalid");
  return { tag: bytes[start]!, content: bytes.subarray(contentAt, end), encoded: bytes.subarray(start, end) };
}

export function childrenOf({ content }: Element): Element[] {
  const children: Element[] = [];
  for (let at = 0; at < content.length; at += children.at(-1)!.encoded.length) children.push(elementAt(content, at));
  return children;
}

/** Returns the tags on the way to each innermost element, in hexadecimal: "30 06" for an identifier in a sequence. */
export function tagPathsOf(element: Element): string[] {
  const tag = element.tag.toString(16).padStart(2, "0");
  const children = element.tag & CONSTRUCTED ? childrenOf(element) : [];
  return children.length === 0 ? [tag] : children.flatMap(tagPathsOf).map((path) => `${tag} ${path}`);
}

/** Returns the first 8 bits of a bit string. @throws {Error} if it is invalid. */
export function firstBitsOf({ content }: Element): number {
  const [unusedCount = 8, bits = 0] = content;
  if (unusedCount > 7) throw new Error("the DER encoding is invalid");
  return content.length === 2 ? bits & (0xff << unusedCount) : bits;
}

/** Returns an integer that is not negative. */
export const integerOf = ({ content }: Element): number => content.reduce((sum, byte) => sum * 256 + byte, 0);

/** Returns an object identifier in dotted form. */
export function oidOf({ content }: Element): string {
  const numbers: bigint[] = [];
  let value = 0n;
  for (const byte of content) {
    value = value << 7n | BigInt(byte & 0x7f);
    if (byte >= 0x80) continue;
    numbers.push(value);
    value = 0n;
  }
  const [both = 0n, ...rest] = numbers;
  const first = both < 80n ? both / 40n : 2n;
  return [first, both - first * 40n, ...rest].join(".");
}
