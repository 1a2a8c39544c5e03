/** Lists, reads and deletes the records that the nodes have set aside. Source: docs/decisions/95_set_aside.md. */
import { z } from "@hono/zod-openapi";
import type { Call } from "../../../broker/mod.ts";
import { oldCopyWitnesses, reportedFiles } from "../../../diagnosis/mod.ts";
import {
  type Api,
  brokerParam,
  brokerWithId,
  count,
  field,
  flag,
  integerParam,
  missingNodes,
  NodeQuery,
  offset,
  OFFSET_MAX,
  onCluster,
  onTopic,
  partitionIndex,
  type QueriedNode,
  Refused,
  text,
  topicName,
} from "../../../http/api/mod.ts";
import { withReadMemory } from "../../../search/records/mod.ts";

const tag = "records";
/** Maximum number of files in the answer of one node, and in one deletion. */
const FILES_MAX = 10_000;

const node = (description: string) => field(z.int().min(0), description, 3);
const fileId = z.string().min(1).max(100).openapi({
  description: "Id of a file. Files with the same records have the same id on all nodes",
  example: "5f0c6d1e9a7b4c2d8e3f1a0b9c8d7e6f-0-100-200-9a3c1f07",
});

export const SetAsideList = z.object({
  files: field(
    z.array(z.object({
      id: fileId,
      node: node("Node that has the file"),
      topic: text("Name of the topic, or its id if no node knows the name", "orders"),
      partition: partitionIndex,
      startOffset: offset("Offset of the first record", 100),
      endOffset: offset("Offset after the last record", 200),
      recordCount: count("Number of records, including those of aborted transactions", 100),
      createdMs: count("Time at which the records were set aside, in milliseconds since 1970", 1760000000000),
    })),
    "Ordered by topic, partition and offset. At most 10,000 of each node",
    [],
  ),
  isComplete: flag("False if a node has more files"),
  oldCopyWitnesses: field(z.array(node("Id of a node")), "Nodes that have noticed too late that an old copy of a disk was in use", []),
  missingNodes,
}).openapi("SetAsideList");

export const SetAsideBatches = z.object({
  batches: text("Whole record batches in Kafka's format, as base64. Empty at the end of the file, and if `isDamaged`", "AAAAAAAAAGQ="),
  nextPosition: count("The `position` of the next request", 4096),
  isDamaged: flag("Whether the bytes before `nextPosition` are no intact batch", false),
}).openapi("SetAsideBatches");

const Deletion = z.strictObject({
  ids: field(z.array(fileId).max(FILES_MAX), "Files to delete on all nodes. Unknown ids are ignored", []),
  confirmsOldCopy: flag("Also ends the report of an old copy. All nodes must respond, and `ids` must name all files", false).optional(),
}).openapi("SetAsideDeletion");

export const DeletedSetAside = z.object({ fileCount: count("Number of deleted files"), missingNodes }).openapi("DeletedSetAside");

const localFiles = new NodeQuery("set-aside", ({ services }, topic: string | null) => {
  const files = reportedFiles(services).filter((file) => topic === null || file.topic === topic);
  return { files: files.slice(0, FILES_MAX), isComplete: files.length <= FILES_MAX, witnesses: oldCopyWitnesses(services) };
});

const localBatches = new NodeQuery("set-aside-batches", ({ services }, asked: { topic: string; id: string; position: number }, call) => {
  const isKnown = reportedFiles(services).some(({ id, topic }) => id === asked.id && topic === asked.topic);
  return !isKnown ? null : withReadMemory(services, call, 0, async () => {
    const part = await services.storage.setAside.readOrSkip(asked.id, asked.position);
    if (typeof part === "number") return { batches: "", nextPosition: part, isDamaged: true };
    return part && { batches: part.toBase64(), nextPosition: asked.position + part.length, isDamaged: false };
  });
});

const localDeletion = new NodeQuery("set-aside-deletion", async ({ services: { storage } }, asked: z.output<typeof Deletion>) => {
  const ids = new Set(asked.ids);
  const fileCount = await storage.setAside.delete(({ id }) => ids.has(id));
  if (asked.confirmsOldCopy) await storage.setAside.setSuspicion(false);
  return fileCount;
});

/** Answers the questions of the node that has received a request. */
export function setAsideParts(api: Api, local: QueriedNode): void {
  for (const query of [localFiles, localBatches, localDeletion]) query.serve(api, local);
}

export function setAsideRoutes(api: Api, local: QueriedNode): void {
  api.add({
    method: "get",
    path: "/v1/set-aside",
    id: "listSetAside",
    tag,
    summary: "List set-aside records",
    description: "Records that a partition may have lost, after an unclean election or with an old copy of a disk. A replica has kept " +
      "them in a file. If it had to copy the whole partition again, the file also has records that the partition still has.",
    query: { topic: topicName.optional() },
    access: [onCluster("describe")],
    answer: SetAsideList,
    answers: { 200: "The files of all nodes" },
  }, async ({ query, ...call }) => ({ status: 200, body: await listFiles(local, query.topic ?? null, call) }));

  api.add({
    method: "get",
    path: "/v1/set-aside/{topic}/{id}",
    id: "readSetAside",
    tag,
    summary: "Read set-aside records",
    description: "Returns the next part of a file, unchanged. `barnabas set-aside export` decodes it, and leaves out aborted transactions.",
    params: { topic: topicName, id: fileId },
    query: {
      node: brokerParam,
      position: integerParam({ min: 0, max: OFFSET_MAX, default: 0, example: 0 }, "Byte in the file").optional(),
    },
    access: [onTopic("read")],
    answer: SetAsideBatches,
    answers: { 200: "About 500 KB of batches" },
    problems: [404, 507],
  }, async ({ params, query: { node, position = 0 }, ...call }) => {
    const body = await localBatches.askOne(local, brokerWithId(node, local.services).id, { ...params, position }, call);
    if (body === undefined) {
      throw new Refused("BROKER_NOT_AVAILABLE", `Node ${node} does not return the file: check that it runs, and its log`);
    }
    if (body === null) {
      throw new Refused("UNKNOWN_TOPIC_OR_PARTITION", `Node ${node} has no such file of "${params.topic}": list them again`);
    }
    return { status: 200, body };
  });

  deletionRoute(api, local);
}

function deletionRoute(api: Api, local: QueriedNode): void {
  const { controller } = local.services;
  api.add({
    method: "post",
    path: "/v1/set-aside/delete",
    id: "deleteSetAside",
    tag,
    summary: "Delete set-aside records",
    description: "Confirms a loss. The diagnosis no longer reports it.",
    body: Deletion,
    access: [onCluster("alter")],
    audited: ({ body }) => ({ fileCount: body.ids.length, confirmsOldCopy: body.confirmsOldCopy ?? false }),
    loses: async ({ body, ...call }) => {
      const { files, oldCopyWitnesses } = await listFiles(local, null, call);
      const ids = new Set(body.ids);
      const chosen = [...new Map(files.filter(({ id }) => ids.has(id)).map((file) => [file.id, file])).values()];
      const recordCount = chosen.reduce((sum, file) => sum + file.recordCount, 0);
      const topics = [...new Set(chosen.map(({ topic }) => `"${topic}"`))].join(", ");
      return [
        ...ids.size > 0 ? [`Deletes ${recordCount} set-aside records${topics && ` of ${topics}`}. They may have no other copy.`] : [],
        ...body.confirmsOldCopy && oldCopyWitnesses.length > 0
          ? ["Accepts the loss of all changes that the old copy of a disk lacked."]
          : [],
      ].join(" ") || null;
    },
    answer: DeletedSetAside,
    answers: { 200: "The files are deleted, except on the nodes that have not responded" },
    problems: [507],
  }, async ({ body, ...call }) => {
    const witnesses = [...controller.image.oldCopyWitnesses];
    if (body.confirmsOldCopy) checkNothingIsLeft(await listFiles(local, null, call), new Set(body.ids));
    const { answers, missingNodes } = await localDeletion.ask(local, body, call);
    if (body.confirmsOldCopy && missingNodes.length === 0 && witnesses.length > 0) {
      await controller.setOldCopyWitnesses(witnesses, false, call.deadline);
    }
    return { status: 200, body: { fileCount: [...answers.values()].reduce((sum, count) => sum + count, 0), missingNodes } };
  });
}

/** Without the report of an old copy, files that the operator has not seen could expire. @throws {Refused} */
function checkNothingIsLeft({ files, isComplete, missingNodes }: z.input<typeof SetAsideList>, ids: ReadonlySet<string>): void {
  const action = "Cannot confirm the loss of an old copy";
  if (missingNodes.length > 0) {
    throw new Refused("BROKER_NOT_AVAILABLE", `${action}: node ${missingNodes[0]} may have lost records. Start it, or remove it`);
  }
  if (!isComplete || files.some(({ id }) => !ids.has(id))) {
    throw new Refused("INVALID_REQUEST", `${action}: there are further files. List them again, and delete them too`);
  }
}

async function listFiles(local: QueriedNode, topic: string | null, call: Call): Promise<z.input<typeof SetAsideList>> {
  const { answers, missingNodes } = await localFiles.ask(local, topic, call);
  const files = [...answers].flatMap(([node, { files }]) => files.map(({ topicId: _, isLoss: __, ...file }) => ({ ...file, node })));
  files.sort((a, b) => a.topic === b.topic ? a.partition - b.partition || a.startOffset - b.startOffset : a.topic < b.topic ? -1 : 1);
  const all = [...answers.values()];
  const oldCopyWitnesses = [...new Set(all.flatMap(({ witnesses }) => witnesses))].sort((a, b) => a - b);
  return { files, isComplete: all.every(({ isComplete }) => isComplete), oldCopyWitnesses, missingNodes };
}
