/** Finds and damages the segment files of real nodes. */
import { closeSync, openSync, readdirSync, readSync, statSync, writeSync } from "node:fs";
import { join } from "node:path";

/** Returns the path of a node's largest segment, or null if it has none. @param directory the folder of the whole cluster. */
export function largestSegment(directory: string, node: number): string | null {
  const topics = join(directory, String(node), "data", "topics");
  const paths = readdirSync(topics, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".log"));
  return paths.map((name) => join(topics, name)).sort((a, b) => statSync(b).size - statSync(a).size)[0] ?? null;
}

export function byteAt(path: string, position: number): number {
  const file = openSync(path, "r");
  const byte = new Uint8Array(1);
  readSync(file, byte, 0, 1, position);
  closeSync(file);
  return byte[0]!;
}

export function changeByte(path: string, position: number): void {
  const file = openSync(path, "r+");
  writeSync(file, Uint8Array.of(byteAt(path, position) ^ 1), 0, 1, position);
  closeSync(file);
}
