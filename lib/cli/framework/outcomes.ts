/** Reports the results of a request about several items, as JSON or as messages, and determines the exit code. */
import type { KafkaError, Outcome, PartitionOutcome } from "../../client/mod.ts";
import { listed } from "./confirm.ts";
import type { Context } from "./context.ts";
import { explained } from "./errors.ts";
import { CommandFailed } from "./exit.ts";

/** Returns an error as an object for the JSON output. */
export function errorJson(error: KafkaError): { readonly ok: false; readonly error: string; readonly message: string } {
  return { ok: false, error: error.error, message: error.message };
}

export interface Row<T> {
  /** Identifies the item in JSON, for example `{ topic: "orders" }`. */
  readonly of: Readonly<Record<string, unknown>>;
  readonly outcome: Outcome<T>;
}

/**
 * Reports the result of each item.
 * @param did returns the message for a successful item.
 * @param json returns further JSON fields for a successful item.
 * @throws {CommandFailed} after all reports, if an item failed.
 */
export async function settle<T>(
  { out }: Context,
  rows: readonly Row<T>[],
  did: (row: Row<T> & { readonly value: T }) => string,
  json: (value: T) => Readonly<Record<string, unknown>> = () => ({}),
): Promise<void> {
  if (out.isJson) {
    await out.result(
      rows.map(({ of, outcome }) => ({ ...of, ...(outcome.ok ? { ok: true, ...json(outcome.value) } : errorJson(outcome.error)) })),
      () => "",
    );
  }
  const ofPartitions: PartitionOutcome<T>[] = [];
  for (const { of, outcome } of rows) {
    const { topic, partition } = of;
    if (outcome.ok) {
      if (!out.isJson) out.note(did({ of, outcome, value: outcome.value }));
    } else if (typeof topic === "string" && typeof partition === "number") ofPartitions.push({ topic, partition, ...outcome });
    else out.error(explained(outcome.error));
  }
  for (const line of partitionErrors(ofPartitions)) out.error(line);
  if (rows.some(({ outcome }) => !outcome.ok)) throw new CommandFailed("");
}

/** Returns one message for each distinct error in `rows`, with the partitions that it affects. */
export function partitionErrors(rows: readonly PartitionOutcome<unknown>[]): readonly string[] {
  const failed = rows.flatMap((row) => row.ok ? [] : [{ name: `${row.topic}-${row.partition}`, message: explained(row.error) }]);
  return Array.from(Map.groupBy(failed, ({ name, message }) => message.replaceAll(name, "")).values(), (same) => {
    const { name, message } = same[0]!;
    const names = [...new Set(same.map(({ name }) => name))];
    return names.length === 1 && message.includes(name) ? message : `${message}. This affects ${listed("partition", names)}`;
  });
}

/** Returns the entries of `found` in the order of `names`. Skips names that are not in the map. */
export function inOrder<T>(names: readonly string[], found: ReadonlyMap<string, Outcome<T>>): readonly (readonly [string, Outcome<T>])[] {
  return names.flatMap((name) => {
    const outcome = found.get(name);
    return outcome === undefined ? [] : [[name, outcome] as const];
  });
}

/** Returns the value of a success. @throws the error of a failure. */
export function valueOf<T>(outcome: Outcome<T>): T {
  if (!outcome.ok) throw outcome.error;
  return outcome.value;
}
