/** The facts and findings about records that were set aside, and about old copies of disks (decision 95). */
import type { Services } from "../../broker/mod.ts";
import { uuidToBytes } from "../../protocol/mod.ts";
import { isInternalTopic } from "../../state/mod.ts";
import { type BrokerFacts, sampleOf } from "../facts/facts.ts";
import { type Finding, fix, nodesText, sampleText } from "./finding.ts";

type Facts = Required<Pick<BrokerFacts, "setAside" | "oldCopyWitnesses" | "unknownLogs">>;

/** Returns the files that this node reports, with the current names of their topics. */
export function reportedFiles({ storage, controller: { image } }: Services) {
  return storage.setAside.reported.map((file) => ({ ...file, topic: image.topicById(file.topicId)?.name ?? file.topic }));
}

export function oldCopyWitnesses({ storage, controller, nodeId }: Services): readonly number[] {
  return [...controller.image.oldCopyWitnesses, ...storage.setAside.hasSuspicion ? [nodeId] : []];
}

export function setAsideFacts(services: Services): Facts {
  // The advice names the first topic, so the topics of users come first.
  const files = reportedFiles(services).sort((a, b) => Number(isInternalTopic(a.topic)) - Number(isInternalTopic(b.topic)));
  const ranges = files.map(({ topic, partition, startOffset, endOffset }) => (
    { partition: `${topic}:${partition}`, cause: `offsets ${startOffset} to ${endOffset - 1}` }
  ));
  return { setAside: sampleOf(ranges), oldCopyWitnesses: oldCopyWitnesses(services), unknownLogs: sampleOf(unknownLogs(services)) };
}

/** Returns the folders of the partitions that the metadata does not have, and has not deleted. */
function unknownLogs({ storage, controller: { image } }: Services): readonly string[] {
  const logs = [...storage.logs()].filter(({ topicId, partition }) =>
    image.topicById(topicId)?.partitions[partition] === undefined && !image.deletedTopics.has(topicId)
  );
  const folders = logs.map(({ topicId, partition }) => `${uuidToBytes(topicId).toHex()}/${partition}`);
  return [...folders, ...storage.unknownDirectories].map((folder) => `topics/${folder}`);
}

const LIST = fix("List the records that the nodes have set aside", "barnabas set-aside list");
const CHECK_CLIENTS = fix(
  "Records of internal topics cannot be written back. Groups may read records again, and transactional producers may need a restart. Check the groups",
  "barnabas group list",
);

export function* setAsideFindings(
  { brokers }: { readonly brokers: readonly (Partial<Facts> & { readonly id: number })[] },
): Iterable<Finding> {
  const witnesses = [...new Set(brokers.flatMap(({ oldCopyWitnesses = [] }) => oldCopyWitnesses))].sort((a, b) => a - b);
  if (witnesses.length > 0) {
    yield {
      id: "old-copy-used",
      severity: "error",
      nodes: witnesses,
      problem: `The cluster has continued with an old copy of a data directory. This was noticed too late, by ${nodesText(witnesses)}`,
      impact: "Records, committed offsets and changes of topics, settings, users and ACLs from after that copy may be lost",
      fixes: [
        fix("Start all nodes with their data, and wait until they are in sync. They set aside the records that the partitions have lost"),
        LIST,
        fix("Repeat the lost changes, and export the records that you need. Then confirm the loss", "barnabas set-aside delete"),
      ],
    };
  }
  for (const { id, unknownLogs } of brokers) {
    if (unknownLogs === undefined || unknownLogs.count === 0) continue;
    yield {
      id: "unknown-logs",
      severity: "warning",
      nodes: [id],
      problem: `The data directory of node ${id} has ${sampleText(unknownLogs, "partition folder")} that the metadata does not know`,
      impact: "Clients cannot read these records. A part of the directory may come from an older copy. The folders stay",
      fixes: [
        fix('If "checkpoint", "wal" or "raft" were replaced, stop the node, copy its data directory, and put the latest ones back'),
        fix("Otherwise, move the folders out of the data directory, and restart the node"),
      ],
    };
  }
  for (const { id, setAside } of brokers) {
    if (setAside === undefined || setAside.count === 0) continue;
    const ranges = { ...setAside, examples: setAside.examples.map(({ partition, cause }) => `${partition} ${cause}`) };
    const topic = setAside.examples[0]!.partition.split(":")[0]!;
    yield {
      id: "records-set-aside",
      severity: "error",
      nodes: [id],
      problem: `Node ${id} has set aside records that their partitions may have lost, in ${sampleText(ranges, "file")}`,
      impact: "Consumers cannot read these records, although they may have been acknowledged. The files stay until you delete them",
      fixes: [
        LIST,
        isInternalTopic(topic) ? CHECK_CLIENTS : fix(
          'Save the records of each topic in a file. "barnabas produce --format json" can write them back',
          `barnabas set-aside export ${topic}`,
        ),
        fix("Then confirm the loss. This deletes the files", `barnabas set-aside delete ${topic}`),
      ],
    };
  }
}
