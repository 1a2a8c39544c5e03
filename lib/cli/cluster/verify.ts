/** `barnabas cluster verify`: compares the replicas of all partitions through the HTTP admin API. */
import type { Responses } from "../../admin/mod.ts";
import { openApi, URL_FLAG } from "../http/api.ts";
import { command } from "../framework/declare.ts";
import { CheckFailed } from "../framework/exit.ts";
import { counted } from "../../base/mod.ts";

type Finding = Responses.Verification["findings"][number];

export const verify = command({
  name: "verify",
  summary: "read all replicas, repair their damage and compare them",
  details:
    `Each node reads its committed records at full speed, and restores damaged ones from the other replicas. Compacted replicas differ
by design, so they are only checked for damage.

The exit code is 0 if all replicas are intact and equal at the end, 1 if not, and 69 if the cluster does not answer.`,
  connects: true,
  timeout: "60s",
  json: "partitions, offsets, findings (topic, partition, node, kind: repaired, damaged, different or unchecked, detail)",
  flags: { "url": URL_FLAG },
  arguments: { topic: { label: "TOPIC", help: "default all topics, including internal ones", optional: true, completes: "topic" } },
  examples: [
    { command: "barnabas cluster verify", does: "all topics" },
    { command: "barnabas cluster verify orders --bootstrap kafka.example:9092", does: "one topic of another cluster" },
  ],
  async run(context, { flags, args }) {
    const { out } = context;
    const api = await openApi(context, flags);
    const query = new URLSearchParams(args.topic === null ? {} : { topic: args.topic });
    let partitions = 0, offsets = 0;
    // A long partition may repeat a finding in each of its parts.
    const distinct = new Map<string, Finding>();
    for (let page: Responses.Verification | null = null; page?.nextCursor !== null;) {
      if (page !== null) query.set("cursor", page.nextCursor);
      page = await api.json<Responses.Verification>(`/v1/verification?${query}`, "partitionCount");
      partitions += page.partitionCount;
      offsets += page.offsetCount;
      for (const finding of page.findings) distinct.set(JSON.stringify(finding), finding);
    }
    const findings = [...distinct.values()];
    const problems = findings.filter(({ kind }) => kind !== "repaired").length;
    const table = () =>
      out.table(
        [{ title: "PARTITION" }, { title: "NODE", align: "right" }, { title: "RESULT" }, { title: "DETAIL" }],
        findings.map(({ topic, partition, node, kind, detail }) => [`${topic}-${partition}`, node, kind, detail]),
      );
    const verdict = problems === 0
      ? "all replicas are intact"
      : `${counted(problems, "problem")}. See "A file is damaged" in docs/operate/operations.md`;
    const summary = `Checked ${counted(offsets, "offset")} in ${counted(partitions, "partition")}: ${verdict}\n`;
    await out.result({ partitions, offsets, findings }, () => findings.length === 0 ? summary : `${table()}\n${summary}`);
    if (problems > 0) throw new CheckFailed();
  },
});
