/** Finds the files with set-aside records that the user has selected. */
import type { Responses } from "../../admin/mod.ts";
import { parseTopicPartitions } from "../framework/values.ts";
import type { HttpApi } from "../http/api.ts";

export type SetAsideFile = Responses.SetAsideList["files"][number];

export const SELECTION = { label: "TOPIC[:PARTITION,…]", completes: "topic" } as const;

/** @param selection `orders`, `orders:0,3`, or null for all topics. */
export async function listFiles(api: HttpApi, selection: string | null): Promise<Responses.SetAsideList> {
  if (selection === null) return await api.json<Responses.SetAsideList>("/v1/set-aside", "files");
  const { topic, partitions } = parseTopicPartitions("TOPIC", selection);
  const list = await api.json<Responses.SetAsideList>(`/v1/set-aside?${new URLSearchParams({ topic })}`, "files");
  return { ...list, files: list.files.filter(({ partition }) => partitions?.includes(partition) ?? true) };
}

/** Returns why the list may lack files, or null. */
export function gapIn({ missingNodes, isComplete }: Pick<Responses.SetAsideList, "missingNodes" | "isComplete">): string | null {
  if (missingNodes.length > 0) return `Node ${missingNodes.join(" and node ")} did not answer, and may have further files: start all nodes`;
  return isComplete ? null : "There are too many files for one command: delete the listed ones, and repeat it";
}
