/** Rejects most records without parsing them: `value.status == "paid"` can be true only for JSON that contains `paid`, or an escape. */
import type { ASTNode } from "@marcbachmann/cel-js";

const NEEDLE_BYTES_MAX = 64;
const [OPENING_BRACE, CLOSING_BRACE, BACKSLASH] = [0x7b, 0x7d, 0x5c];

/** Returns a function that is true only for values that cannot match. */
export function prefilterOf(condition: ASTNode): (value: Uint8Array | null) => boolean {
  // The replacement character also stands for invalid UTF-8.
  const [longest] = requiredTexts(condition, ["value"]).filter((text) => !text.includes("\ufffd")).sort((a, b) => b.length - a.length);
  if (longest === undefined) return () => false;
  const needle = Buffer.from(longest).subarray(0, NEEDLE_BYTES_MAX);
  return (value) => {
    // Other values may have to be reported as not JSON.
    if (value?.[0] !== OPENING_BRACE || value.at(-1) !== CLOSING_BRACE) return false;
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
    return !bytes.includes(needle) && !bytes.includes(BACKSLASH);
  };
}

/** Returns texts that the value has whenever `node` is true. @param roots the variables that are the value, or a part of it. */
function requiredTexts(node: ASTNode, roots: readonly string[]): string[] {
  const isPart = ({ op, args }: ASTNode): boolean => op === "id" ? roots.includes(args) : (op === "." || op === "[]") && isPart(args[0]);
  if (node.op === "&&") return node.args.flatMap((operand) => requiredTexts(operand, roots));
  if (node.op === "==" || node.op === "in") {
    return node.args.some(isPart) ? node.args.flatMap(({ op, args }) => op === "value" && typeof args === "string" ? args : []) : [];
  }
  if (node.op !== "rcall") return [];
  const [name, range, [item, condition]] = node.args;
  return name === "exists" && isPart(range) && item?.op === "id" ? requiredTexts(condition!, [...roots, item.args]) : [];
}
