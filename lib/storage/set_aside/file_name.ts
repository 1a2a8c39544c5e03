/** The name of a file with records that were set aside. It holds all facts about them, so that a list of the files reads none of them. */
import { topicDirectoryName, uuidOfDirectory } from "../directory/data_directory.ts";
import type { SetAsideFile } from "../types.ts";

/** File systems allow 255 characters. The name of the topic is needed only if the metadata has lost it. */
const TOPIC_LENGTH_MAX = 100;
const NAME = /^(lost|tail)\+([\w.-]+)\+(([0-9a-f]{32})-(\d+)-(\d+)-(\d+)-[0-9a-f]+)\+(\d+)\+(\d+)\.log$/;

type Range = Pick<SetAsideFile, "topicId" | "partition" | "startOffset" | "endOffset">;

export const idOf = ({ topicId, partition, startOffset, endOffset }: Range, checksum: number): string =>
  [topicDirectoryName(topicId), partition, startOffset, endOffset, (checksum >>> 0).toString(16)].join("-");

export const nameOf = ({ isLoss, topic, id, recordCount, createdMs }: SetAsideFile): string =>
  `${[isLoss ? "lost" : "tail", topic.slice(0, TOPIC_LENGTH_MAX), id, recordCount, createdMs].join("+")}.log`;

/** Returns null for the name of any other file. */
export function parseName(name: string): SetAsideFile | null {
  const [, kind, topic, id, directory, ...texts] = NAME.exec(name) ?? [];
  if (kind === undefined) return null;
  const [partition, startOffset, endOffset, recordCount, createdMs] = texts.map(Number) as [number, number, number, number, number];
  const topicId = uuidOfDirectory(directory!);
  return { id: id!, isLoss: kind === "lost", topic: topic!, topicId, partition, startOffset, endOffset, recordCount, createdMs };
}
