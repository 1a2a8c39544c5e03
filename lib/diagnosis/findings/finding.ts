/** The result of a diagnosis, and the words that its texts share. */
import { EXAMPLES_MAX, type Sample } from "../facts/facts.ts";

/** All kinds of findings, causes before their effects. Findings of equal severity are listed in this order. Programs rely on the ids. */
export const FINDING_IDS = [
  "no-answer",
  "no-majority",
  "node-unreachable",
  "nodes-disconnected",
  "large-packets-lost",
  "node-starting",
  "node-stopping",
  "versions-differ",
  "disk-failed",
  "disk-stalled",
  "disk-full",
  "disk-nearly-full",
  "disk-slow",
  "snapshot-failed",
  "no-controller",
  "repeated-elections",
  "node-refuses-clients",
  "node-without-lease",
  "node-fenced",
  "clocks-differ",
  "certificate-refused",
  "certificate-expires",
  "address-shared",
  "address-misdirected",
  "address-unreachable",
  "replicas-offline",
  "records-damaged",
  "old-copy-used",
  "records-set-aside",
  "unknown-logs",
  "partitions-lost",
  "partitions-leaderless",
  "partitions-under-min-isr",
  "partitions-under-replicated",
  "retention-differs",
  "internal-topic-replicas",
  "topics-single-replica",
  "groups-not-loaded",
  "transactions-not-loaded",
  "transactions-hanging",
  "transactions-long",
  "groups-stuck",
  "groups-far-behind",
  "dead-letters-blocked",
  "queue-full",
  "bucket-fenced",
  "bucket-differs",
  "bucket-unreadable",
  "bucket-behind",
  "bucket-damaged",
  "bucket-unknown-objects",
  "bucket-records-lost",
  "tiered-records-missing",
  "restore-unconfirmed",
  "throttles-left",
  "protection-off",
  "faults-enabled",
  "check-failed",
] as const;

export const SEVERITIES = ["error", "warning"] as const;

export interface Finding {
  readonly id: (typeof FINDING_IDS)[number];
  /** `error`: clients are affected now. `warning`: clients can continue, but may be slower, or be affected by the next failure. */
  readonly severity: (typeof SEVERITIES)[number];
  /** The nodes that need attention. */
  readonly nodes: readonly number[];
  readonly problem: string;
  readonly impact: string;
  /** The steps that fix the problem, the safest first. */
  readonly fixes: readonly Fix[];
}

export interface Fix {
  readonly action: string;
  /** A shell command, or null if no command does this. The user must replace words in capitals, such as TOPIC. FLAGS are the flags of the node. */
  readonly command: string | null;
}

export const fix = (action: string, command: string | null = null): Fix => ({ action, command });

/** Returns the id for a command line, or a placeholder if a shell would change it. */
export const wordOf = (groupId: string): string => /^\w[\w.-]*$/.test(groupId) ? groupId : "GROUP";

/** Returns the findings with the most important first. */
export function ordered(findings: readonly Finding[]): readonly Finding[] {
  const rank = ({ severity, id }: Finding) => SEVERITIES.indexOf(severity) * FINDING_IDS.length + FINDING_IDS.indexOf(id);
  return findings.toSorted((a, b) => rank(a) - rank(b));
}

/** Returns "node 1", "nodes 1 and 2" or "nodes 1, 2 and 3". */
export function nodesText(ids: readonly number[]): string {
  return ids.length === 1 ? `node ${ids[0]}` : `nodes ${ids.slice(0, -1).join(", ")} and ${ids.at(-1)}`;
}

/** Returns, for example, "7 partitions (a:0, a:1, a:2, a:3, a:4 and 2 more)". */
export function sampleText({ count, examples }: Sample<string>, noun: string): string {
  const shown = examples.slice(0, EXAMPLES_MAX);
  const more = count > shown.length ? ` and ${count - shown.length} more` : "";
  return `${count} ${noun}${count === 1 ? "" : "s"} (${shown.join(", ")}${more})`;
}

export const REPORT = fix("If the problem stays, collect the logs and metrics of the node for a bug report", "barnabas debug bundle");

/** Returns the finding that replaces the result of a check that has failed on a node. */
export const checkFailed = (nodeId: number, what: string, cause: unknown): Finding => ({
  id: "check-failed",
  severity: "warning",
  nodes: [nodeId],
  problem: `Node ${nodeId} cannot check ${what}: ${cause}`,
  impact: "This diagnosis may lack problems",
  fixes: [fix("Fix the other findings first, and check again"), REPORT],
});
