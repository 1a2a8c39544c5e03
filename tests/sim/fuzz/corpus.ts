/**
 * Saves inputs as readable JSON files. `tests/sim/fuzz/corpus/<target>/` contains the inputs of past findings; every test run checks them
 * again.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Input } from "./target.ts";

const FOLDER = join(import.meta.dir, "corpus");

interface SavedInput {
  /** Error message of the finding. */
  readonly found: string;
  readonly about: Input["about"];
  /** Either `text` or `base64`. */
  readonly text?: string;
  readonly base64?: string;
}

export function readInput(path: string): Input {
  const { about, text, base64 } = JSON.parse(readFileSync(path, "utf8")) as SavedInput;
  return { about, bytes: text === undefined ? new Uint8Array(Buffer.from(base64 ?? "", "base64")) : new TextEncoder().encode(text) };
}

/** Saves an input and returns the file's path. */
export function writeInput(folder: string, { about, bytes }: Input, found: string): string {
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
  const isText = Buffer.from(text).equals(bytes);
  const saved: SavedInput = { found, about, ...(isText ? { text } : { base64: Buffer.from(bytes).toString("base64") }) };
  mkdirSync(folder, { recursive: true });
  const path = join(folder, `${Bun.hash(JSON.stringify(saved)).toString(16)}.json`);
  writeFileSync(path, JSON.stringify(saved, null, 2) + "\n");
  return path;
}

/** Returns the saved inputs of a target, sorted by name. */
export function corpusOf(target: string): readonly string[] {
  const folder = join(FOLDER, target);
  try {
    return readdirSync(folder).filter((name) => name.endsWith(".json")).sort().map((name) => join(folder, name));
  } catch (error) {
    if ((error as { code?: string }).code === "ENOENT") return [];
    throw error;
  }
}
