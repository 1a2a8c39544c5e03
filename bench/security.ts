/**
 * Measures the cost of security, using librdkafka: `bun bench/security.ts [tls|acls] [--tiny]`. Broker and client have one core each.
 * `tls` compares Barnabas with Apache Kafka 4.4.0, both with TLS 1.3 and the same cipher suite. `acls` compares Barnabas with and without ACLs.
 * `--tiny` only checks that the benchmark runs.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ACL_OPERATIONS, CreateAcls, PATTERN_TYPES, PERMISSIONS, RESOURCE_TYPES } from "../lib/protocol/mod.ts";
import { type Rival, startBarnabas } from "../tests/support/processes/brokers.ts";
import { loadGenerator } from "./support/librdkafka.ts";
import { fillPageCache } from "./support/page_cache.ts";
import { BULK, compare, isTiny, SINGLE, WIDE } from "./support/side_by_side.ts";
import { printTable } from "./support/table.ts";
import { startTlsPair } from "./support/tls_pair.ts";
import { ask } from "../tests/support/processes/wire.ts";

const scenarios: Record<string, (started: Rival[], folder: string) => Promise<void>> = {
  async tls(started, folder) {
    const { sides, trusted, suite } = await startTlsPair(started, folder);
    const load = await loadGenerator("1", trusted);
    printTable(`Barnabas (durable) and Apache Kafka 4.4.0 (as shipped), with ${suite}`, [
      ...await compare(load, sides, "1 KiB in bulk, 1 partition", BULK, 1.3),
      ...await compare(load, sides, "1 KiB in bulk, 100 partitions", WIDE, 1.3),
    ]);
  },

  async acls(started) {
    // The cluster itself gets no ACL, so the client may create them. It is not a super user, who would skip the checks.
    const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    started.push(await startBarnabas(["--set", authorizer, "--set", "allow.everyone.if.no.acl.found=true"]));
    started.push(await startBarnabas());
    const [closed, open] = started as [Rival, Rival];
    const others = Array.from({ length: 999 }, (_, i) => allowAll(`User:user-${i}`, i < 100 ? "bench-" : `other-${i}`));
    const creations = [...others, allowAll("User:ANONYMOUS", "bench-")];
    const { results } = await ask<{ results: { errorCode: number }[] }>(closed.bootstrap, CreateAcls, 3, { creations });
    if (results.some(({ errorCode }) => errorCode !== 0)) throw new Error(`Cannot create ACLs: ${JSON.stringify(results[0])}`);
    const load = await loadGenerator();
    const sides = [[closed, closed.bootstrap], [open, open.bootstrap]] as const;
    printTable("Barnabas with 1,000 ACLs and without an authorizer", [
      ...await compare(load, sides, "one record a batch", SINGLE, 0.97),
      ...await compare(load, sides, "1 KiB in bulk, 100 partitions", WIDE, 0.97),
    ]);
  },
};

const allowAll = (principal: string, topicPrefix: string) => ({
  resourceType: RESOURCE_TYPES.indexOf("topic"),
  resourceName: topicPrefix,
  resourcePatternType: PATTERN_TYPES.indexOf("prefixed"),
  principal,
  host: "*",
  operation: ACL_OPERATIONS.indexOf("all"),
  permissionType: PERMISSIONS.indexOf("allow"),
});

const asked = process.argv.slice(2).filter((name) => name !== "--tiny");
if (asked.some((name) => !(name in scenarios))) throw new Error(`The scenarios are ${Object.keys(scenarios).join(", ")}`);
if (!isTiny) await fillPageCache();
for (const name of asked.length > 0 ? asked : Object.keys(scenarios)) {
  const started: Rival[] = [];
  const folder = await mkdtemp(join(tmpdir(), "bench-security-"));
  try {
    await scenarios[name]!(started, folder);
  } finally {
    for (const rival of started) await rival.stop();
    await rm(folder, { recursive: true });
  }
}
