/**
 * The file `nodes`: a copy of the cluster's list of nodes. A node needs the addresses before it has opened its metadata, and a new node has
 * no metadata yet (decision 55).
 */
import type { Deadline, Io } from "../../io/mod.ts";
import { jsonOf, readWholeFile, replaceFile } from "./durable_file.ts";

const NODES_FILE = "nodes";

/** Returns null if the file is missing or damaged. The node then writes it again from the metadata. */
export async function readNodeListFile(io: Io, directory: string, deadline: Deadline): Promise<object | null> {
  const bytes = await readWholeFile(io, `${directory}/${NODES_FILE}`, deadline);
  return bytes === null || bytes === "damaged" ? null : jsonOf(bytes);
}

export function writeNodeListFile(io: Io, directory: string, list: object, deadline: Deadline): Promise<void> {
  return replaceFile(io, directory, NODES_FILE, [new TextEncoder().encode(JSON.stringify(list))], deadline);
}
