/** Collects the damage that Barnabas brokers have found in their files, for `barnabas cluster info`. */
import { sumOf } from "../../base/mod.ts";
import type { Cluster } from "../../client/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import { DescribeLogDirs } from "../../protocol/mod.ts";
import { isKafkaError } from "../framework/errors.ts";
import type { Output } from "../framework/output.ts";

export interface ClusterDamage {
  /** Numbers of damaged places since the brokers have started. */
  readonly found: number;
  readonly repaired: number;
  /** The first places of each broker that are not repaired yet. */
  readonly unrepaired: readonly {
    readonly node: number;
    readonly topic: string;
    readonly partition: number;
    readonly offset: number;
    readonly nextOffset: number;
    readonly state: string;
  }[];
  /** Brokers that have not answered. */
  readonly unknown: readonly number[];
}

export async function damageOf(cluster: Cluster, nodes: readonly number[], deadline: Deadline): Promise<ClusterDamage> {
  const answers = await Promise.all(
    nodes.map((node) =>
      cluster.call(node, DescribeLogDirs, { topics: [] }, { deadline }).catch((error: unknown) => {
        if (isKafkaError(error)) return null;
        throw error;
      })
    ),
  );
  const reports = answers.flatMap((answer, at) => answer?.results.map(({ damage }) => ({ ...damage, node: nodes[at]! })) ?? []);
  return {
    found: sumOf(reports, ({ found }) => found),
    repaired: sumOf(reports, ({ repaired }) => repaired),
    unrepaired: reports.flatMap(({ node, unrepaired }) => unrepaired.map((place) => ({ node, ...place }))),
    unknown: nodes.filter((_, at) => answers[at]?.errorCode !== 0),
  };
}

export function damageTable(out: Output, { unrepaired }: ClusterDamage): string {
  if (unrepaired.length === 0) return "";
  return out.table(
    [{ title: "DAMAGED" }, { title: "BROKER", align: "right" }, { title: "OFFSETS" }, { title: "REPAIR" }],
    unrepaired.map(({ node, topic, partition, offset, nextOffset, state }) => [
      `${topic}-${partition}`,
      node,
      `${offset} to ${nextOffset - 1}`,
      state === "lost" ? "no intact copy" : state,
    ]),
  );
}
