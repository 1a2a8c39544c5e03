/** Reads the golden files in tests/support/golden. They contain messages that the Java classes of Apache Kafka 4.4.0 encoded, with their values. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as protocol from "../../../lib/protocol/mod.ts";
import type { Message } from "../../../lib/protocol/mod.ts";

export interface GoldenSample {
  readonly message: string;
  readonly sample: "full" | "sparse" | "default";
  readonly versions: readonly number[];
  readonly hex: string;
  readonly value: Record<string, unknown>;
}

export interface GoldenRange {
  readonly name: string;
  readonly key: number;
  readonly minVersion: number;
  readonly maxVersion: number;
  readonly advertisedMinVersion: number;
  /** Header version of each request version, starting with `minVersion`. */
  readonly requestHeaderVersions: readonly number[];
  /** Header version of each response version, starting with `minVersion`. */
  readonly responseHeaderVersions: readonly number[];
}

const FOLDER = join(import.meta.dir, "../golden");

export function goldenRanges(): GoldenRange[] {
  return read("ranges.json") as GoldenRange[];
}

export function goldenErrors(): { readonly name: string; readonly code: number; readonly retriable: boolean }[] {
  return read("errors.json") as ReturnType<typeof goldenErrors>;
}

export function goldenSamples(): GoldenSample[] {
  const files = readdirSync(FOLDER).filter((name) => name.endsWith(".json") && name !== "ranges.json" && name !== "errors.json").sort();
  return files.flatMap((name) => read(name) as GoldenSample[]);
}

export function goldenBytes(sample: GoldenSample): Uint8Array {
  return Uint8Array.from(Buffer.from(sample.hex, "hex"));
}

/** Returns our declaration of the message with this name. */
export function declared(name: string): Message<unknown> {
  const found = (protocol as unknown as Record<string, Message<unknown>>)[name];
  if (found === undefined) throw new Error(`No message "${name}" is declared`);
  return found;
}

function read(name: string): unknown {
  return JSON.parse(readFileSync(join(FOLDER, name), "utf8"));
}
