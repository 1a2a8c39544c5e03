/**
 * Handles metadata that differs between nodes: all nodes write their state to a file, and the node that differs from the majority stops.
 */
import { EXIT_SOFTWARE, type Io } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/ids.ts";
import { decodeRecords, encodeSnapshot, type MetadataState } from "../../state/mod.ts";
import type { RaftStore } from "../../storage/types.ts";
import { logOf } from "../../telemetry/mod.ts";

const SAVE_MS = 5_000;

const log = logOf("controller");

/** @param different node whose state differs from that of the majority. */
export async function handleDifference(io: Io, store: RaftStore, state: MetadataState, own: NodeId, different: NodeId): Promise<void> {
  const name = `metadata-at-${state.index}.txt`;
  // One line for each topic, so that the files of two nodes can be compared.
  const text = decodeRecords(encodeSnapshot(state)).map((record) => `${toJson(record)}\n`).join("");
  let file = "no file";
  try {
    file = await store.saveReport?.(name, text, io.deadlines.in("save metadata", SAVE_MS)) ?? file;
  } catch (error) {
    log("warn", "Cannot save the metadata for a comparison", { file: name, cause: String(error) });
  }
  const where = `Each node has written its metadata to the file "${name}" in its data directory: please report this bug with these files`;
  if (different !== own) return log("error", `The metadata of node ${different} differs from that of the other nodes. ${where}`, { file });
  io.fatal(
    EXIT_SOFTWARE,
    `Cannot continue: the metadata of this node differs from that of the other nodes. ${where}. ` +
      "Keep the data directory, and start this node with an empty one: it then copies everything from the others",
  );
}

const toJson = (value: unknown): string => JSON.stringify(value, (_, each: unknown) => each instanceof Map ? [...each] : each);
