/** All kinds of simulation (suites) by name. Each is loaded on first use. */
import type { Suite, SuiteName } from "./plan.ts";

export const SUITES: Readonly<Partial<Record<SuiteName, () => Promise<Suite>>>> = {
  broker: async () => {
    const { brokerSuite, loadBroker } = await import("./broker/suite.ts");
    await loadBroker();
    return brokerSuite;
  },
  cluster: async () => {
    const { loadBroker } = await import("./broker/suite.ts");
    await loadBroker();
    return (await import("./cluster/suite.ts")).clusterSuite;
  },
  failover: async () => {
    const { loadBroker } = await import("./broker/suite.ts");
    await loadBroker();
    return (await import("./cluster/failover_suite.ts")).failoverSuite;
  },
  handover: async () => {
    const { loadBroker } = await import("./broker/suite.ts");
    await loadBroker();
    return (await import("./cluster/handover_suite.ts")).handoverSuite;
  },
  unclean: async () => {
    const { loadBroker } = await import("./broker/suite.ts");
    await loadBroker();
    return (await import("./cluster/unclean_suite.ts")).uncleanSuite;
  },
  operator: async () => {
    const { loadBroker } = await import("./broker/suite.ts");
    await loadBroker();
    return (await import("./cluster/operator_suite.ts")).operatorSuite;
  },
  access: async () => {
    const { loadBroker } = await import("./broker/suite.ts");
    await loadBroker();
    return (await import("./cluster/access_suite.ts")).accessSuite;
  },
  upgrade: async () => {
    const { loadBroker } = await import("./broker/suite.ts");
    await loadBroker();
    return (await import("./cluster/upgrade_suite.ts")).upgradeSuite;
  },
  elastic: async () => {
    const { loadBroker } = await import("./broker/suite.ts");
    await loadBroker();
    return (await import("./cluster/elastic_suite.ts")).elasticSuite;
  },
  registry: async () => {
    const { loadBroker } = await import("./broker/suite.ts");
    const { loadFormat } = await import("../formats/mod.ts");
    await Promise.all([loadBroker(), loadFormat("AVRO")]);
    return (await import("./cluster/registry_suite.ts")).registrySuite;
  },
  queues: async () => {
    const { loadBroker } = await import("./broker/suite.ts");
    await loadBroker();
    return (await import("./queues/suite.ts")).queuesSuite;
  },
  transfer: async () => {
    const { loadBroker } = await import("./broker/suite.ts");
    await loadBroker();
    return (await import("./transfer/suite.ts")).transferSuite;
  },
  bucket: async () => {
    await loadBrokerWithBucket();
    return (await import("./bucket/suite.ts")).bucketSuite;
  },
  tiering: async () => {
    await loadBrokerWithBucket();
    return (await import("./bucket/tiering_suite.ts")).tieringSuite;
  },
  metadata: async () => (await import("./metadata/suite.ts")).metadataSuite,
  peers: async () => (await import("./peers/suite.ts")).peersSuite,
  raft: async () => (await import("./raft/suite.ts")).raftSuite,
  storage: async () => (await import("./storage/suite.ts")).storageSuite,
};

async function loadBrokerWithBucket(): Promise<void> {
  const { loadBroker } = await import("./broker/suite.ts");
  const { loadFormat } = await import("../formats/mod.ts");
  await Promise.all([loadBroker(), loadFormat("AVRO"), import("../bucket/mod.ts")]);
}
