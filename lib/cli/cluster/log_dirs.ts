/** `barnabas cluster log-dirs`: shows the disk usage of the brokers. */
import { command } from "../framework/declare.ts";
import { explained } from "../framework/errors.ts";
import { CommandFailed } from "../framework/exit.ts";
import { errorJson } from "../framework/outcomes.ts";
import { sizeText, sumOf } from "../../base/mod.ts";

export const logDirs = command({
  name: "log-dirs",
  summary: "show the disk usage of the brokers",
  connects: true,
  json: "an array of node, path, totalBytes, usableBytes, replicas (topic, partition, sizeBytes, offsetLag, isFuture)",
  flags: { "replicas": { type: "boolean", help: "show the size of each partition instead of each disk" } },
  arguments: {},
  examples: [
    { command: "barnabas cluster log-dirs", does: "free space and total size" },
    { command: "barnabas cluster log-dirs --replicas", does: "the largest partitions first" },
  ],
  async run({ clients, out }, { flags }) {
    const admin = await clients.admin();
    const found = (await admin.describeLogDirs()).toSorted((a, b) => a.node - b.node);
    const size = (bytes: number) => bytes < 0 ? null : sizeText(bytes);
    const disks = () =>
      out.table(
        [
          { title: "BROKER", align: "right" },
          { title: "PATH" },
          { title: "TOTAL", align: "right" },
          { title: "FREE", align: "right" },
          { title: "REPLICAS", align: "right" },
          { title: "SIZE", align: "right" },
        ],
        found.map(({ node, path, totalBytes, usableBytes, replicas }) => [
          node,
          path,
          size(totalBytes),
          size(usableBytes),
          replicas.length,
          sizeText(sumOf(replicas, ({ sizeBytes }) => sizeBytes)),
        ]),
      );
    const replicas = () =>
      out.table(
        [{ title: "TOPIC" }, { title: "PARTITION", align: "right" }, { title: "BROKER", align: "right" }, {
          title: "SIZE",
          align: "right",
        }],
        found.flatMap(({ node, replicas }) => replicas.map((replica) => ({ node, ...replica })))
          .toSorted((a, b) => b.sizeBytes - a.sizeBytes)
          .map(({ topic, partition, node, sizeBytes }) => [topic, partition, node, sizeText(sizeBytes)]),
      );
    await out.result(
      found.map(({ error, ...dir }) => error === null ? dir : { ...dir, ...errorJson(error) }),
      flags.replicas ? replicas : disks,
    );
    for (const { error } of found) if (error !== null) out.error(explained(error));
    if (found.some(({ error }) => error !== null)) throw new CommandFailed("");
  },
});
