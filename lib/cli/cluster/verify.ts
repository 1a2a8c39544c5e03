/** `barnabas cluster verify`: compares the replicas of all partitions through the HTTP admin API. */
import { ADMIN_URL_FLAG, chosenAdminUrl, getJson } from "../admin_url.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed } from "../framework/exit.ts";
import { counted } from "../framework/values.ts";

interface Finding {
  readonly topic: string;
  readonly partition: number;
  readonly node: number;
  readonly kind: "repaired" | "damaged" | "different" | "unchecked";
  readonly detail: string;
}

/** A response of `GET /v1/verification`. */
interface Page {
  readonly partitionCount: number;
  readonly offsetCount: number;
  readonly findings: readonly Finding[];
  readonly nextCursor: string | null;
}

export const verify = command({
  name: "verify",
  summary: "read all replicas, repair their damage and compare them",
  details:
    `Each node reads its committed records at full speed, and restores damaged ones from the other replicas. Compacted replicas differ
by design, so they are only checked for damage. Uses the HTTP admin API of one node.

The exit code is 0 if all replicas are intact and equal at the end, 1 if not, and 69 if the node does not answer.`,
  authenticates: true,
  json: "partitions, offsets, findings (topic, partition, node, kind: repaired, damaged, different or unchecked, detail)",
  flags: {
    "url": ADMIN_URL_FLAG,
    "timeout": { type: "duration", default: "60s", help: "timeout of each request" },
  },
  arguments: { topic: { label: "TOPIC", help: "default all topics, including internal ones", optional: true, completes: "topic" } },
  examples: [
    { command: "barnabas cluster verify", does: "the cluster of the node on this machine" },
    { command: "barnabas cluster verify orders --url kafka-2.example:9644", does: "one topic, through another node" },
  ],
  async run(context, { flags, args }) {
    const { out } = context;
    const url = chosenAdminUrl(flags.url, context, "restart the node with --admin HOST:PORT");
    const query = new URLSearchParams(args.topic === null ? {} : { topic: args.topic });
    let partitions = 0, offsets = 0;
    // A long partition may repeat a finding in each of its parts.
    const distinct = new Map<string, Finding>();
    for (let page: Page | null = null; page?.nextCursor !== null;) {
      if (page !== null) query.set("cursor", page.nextCursor);
      page = await getJson<Page>(context, `${url}/v1/verification?${query}`, flags.timeout, "partitionCount");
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
      : `${counted(problems, "problem")}. See "A file is damaged" in docs/operations.md`;
    const summary = `Checked ${counted(offsets, "offset")} in ${counted(partitions, "partition")}: ${verdict}\n`;
    await out.result({ partitions, offsets, findings }, () => findings.length === 0 ? summary : `${table()}\n${summary}`);
    if (problems > 0) throw new CommandFailed("");
  },
});
