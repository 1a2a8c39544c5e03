/** The findings about settings that put records at risk, or were left behind. */
import { lossOfSettings } from "../../config/mod.ts";
import { ALLOW_LOSS_CONFIG } from "../../protocol/mod.ts";
import { ONLY_REPLICA } from "../../state/mod.ts";
import type { Sample } from "../facts/facts.ts";
import { type Finding, type Fix, fix, nodesText, sampleText } from "./finding.ts";
import { cleanupDefaultsOf, type Cluster, type Rules } from "./cluster.ts";

export const settingRules: Rules = { ofCluster: [retention, singleReplicas, throttles, protections, faults] };

/** Returns the last step for a list of which the commands cover only the start. */
const repeatFor = ({ count, examples }: Sample<unknown>): readonly Fix[] =>
  count > examples.length ? [fix(`Then run "barnabas doctor" again, for the other ${count - examples.length}`)] : [];

function* retention(cluster: Cluster): Iterable<Finding> {
  const all = cleanupDefaultsOf(cluster);
  const losses = all.flatMap(({ id, defaults }) =>
    all.flatMap((other) => {
      const loss = lossOfSettings(other.defaults, defaults);
      return loss === null ? [] : [{ id, text: `than node ${other.id}: by default, ${loss} are deleted` }];
    }).slice(0, 1)
  );
  for (const [text, group] of Map.groupBy(losses, ({ text }) => text)) {
    const nodes = group.map(({ id }) => id);
    yield {
      id: "retention-differs",
      severity: "warning",
      nodes,
      problem: `Fewer records are kept on ${nodesText(nodes)} ${text}`,
      impact: "When a partition moves there, or gets its leader there, all its replicas lose these records",
      fixes: [
        fix(
          'Start all nodes with the same "log.retention.*" and "log.cleanup.policy". To see the settings of one',
          `barnabas config get broker/${nodes[0]}`,
        ),
        fix("Or set the value for the whole cluster, which overrides the settings of each start", "barnabas config set broker NAME=VALUE"),
      ],
    };
  }
}

function* singleReplicas({ metadata }: Cluster): Iterable<Finding> {
  if (metadata === null || metadata.singleReplica.count === 0) return;
  const { singleReplica: topics } = metadata;
  // A name that starts with "-" would count as a flag.
  const names = topics.examples.filter((name) => !name.startsWith("-")).join(" ") || "TOPIC";
  yield {
    id: "topics-single-replica",
    severity: "warning",
    nodes: [],
    problem: `Partitions have only one replica in ${sampleText(topics, "topic")}`,
    impact: "These partitions stop whenever their node stops, and the loss of its disk loses all their records",
    fixes: [
      fix("Add replicas. Clients continue meanwhile", `barnabas topic set-replicas ${names} --to ${topics.replicasWanted} --wait`),
      fix(
        "Or accept the risk for a topic whose records you can lose",
        `barnabas topic alter TOPIC --set ${ALLOW_LOSS_CONFIG}=${ONLY_REPLICA}`,
      ),
      ...repeatFor(topics),
    ],
  };
}

function* throttles({ metadata }: Cluster): Iterable<Finding> {
  if (metadata === null || metadata.oldThrottles.count === 0) return;
  const { count, examples } = metadata.oldThrottles;
  const places = sampleText({ count, examples: examples.map(({ resource }) => resource) }, "place");
  yield {
    id: "throttles-left",
    severity: "warning",
    nodes: [],
    problem:
      `Replication throttles that belong to no running move are set in ${places}. kafka-reassign-partitions leaves them without --verify`,
    impact: 'The rates replace "move.bytes.per.second" for every move, and the listed replicas catch up slowly after an outage',
    fixes: [
      ...examples.map(({ resource, settings }) =>
        fix(`Remove the throttle of ${resource}`, `barnabas config unset ${resource} ${settings.join(" ")}`)
      ),
      ...repeatFor(metadata.oldThrottles),
    ],
  };
}

function* protections({ metadata }: Cluster): Iterable<Finding> {
  for (const topic of metadata?.unprotectedTopics ?? []) {
    yield {
      id: "protection-off",
      severity: "warning",
      nodes: [],
      problem: `Topic ${topic} has the setting "${ALLOW_LOSS_CONFIG}"`,
      impact: "One command can delete this topic, in which the cluster stores its own state",
      fixes: [fix("Unless you are about to delete it, protect it again", `barnabas config unset topic/${topic} ${ALLOW_LOSS_CONFIG}`)],
    };
  }
}

function* faults({ brokers }: Cluster): Iterable<Finding> {
  const nodes = brokers.filter(({ allowsFaults }) => allowsFaults).map(({ id }) => id);
  if (nodes.length === 0) return;
  yield {
    id: "faults-enabled",
    severity: "warning",
    nodes,
    problem: `Faults for tests are on at ${nodesText(nodes)}`,
    impact: "Every HTTP client can make Kafka requests fail. /v1/faults lists the current faults",
    fixes: [fix('Unless this is a test, restart without --faults and "admin.faults.enable"')],
  };
}
