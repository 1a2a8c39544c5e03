/** All kinds of simulation (tiers) by name. Each is loaded on first use. */
import type { Tier, TierName } from "./plan.ts";

export const TIERS: Readonly<Partial<Record<TierName, () => Promise<Tier>>>> = {
  broker: async () => {
    const { brokerTier, loadBroker } = await import("./broker/tier.ts");
    await loadBroker();
    return brokerTier;
  },
  cluster: async () => {
    const { loadBroker } = await import("./broker/tier.ts");
    await loadBroker();
    return (await import("./cluster/tier.ts")).clusterTier;
  },
  failover: async () => {
    const { loadBroker } = await import("./broker/tier.ts");
    await loadBroker();
    return (await import("./cluster/failover_tier.ts")).failoverTier;
  },
  handover: async () => {
    const { loadBroker } = await import("./broker/tier.ts");
    await loadBroker();
    return (await import("./cluster/handover_tier.ts")).handoverTier;
  },
  unclean: async () => {
    const { loadBroker } = await import("./broker/tier.ts");
    await loadBroker();
    return (await import("./cluster/unclean_tier.ts")).uncleanTier;
  },
  operator: async () => {
    const { loadBroker } = await import("./broker/tier.ts");
    await loadBroker();
    return (await import("./cluster/operator_tier.ts")).operatorTier;
  },
  access: async () => {
    const { loadBroker } = await import("./broker/tier.ts");
    await loadBroker();
    return (await import("./cluster/access_tier.ts")).accessTier;
  },
  upgrade: async () => {
    const { loadBroker } = await import("./broker/tier.ts");
    await loadBroker();
    return (await import("./cluster/upgrade_tier.ts")).upgradeTier;
  },
  elastic: async () => {
    const { loadBroker } = await import("./broker/tier.ts");
    await loadBroker();
    return (await import("./cluster/elastic_tier.ts")).elasticTier;
  },
  registry: async () => {
    const { loadBroker } = await import("./broker/tier.ts");
    const { loadFormat } = await import("../formats/mod.ts");
    await Promise.all([loadBroker(), loadFormat("AVRO")]);
    return (await import("./cluster/registry_tier.ts")).registryTier;
  },
  queues: async () => {
    const { loadBroker } = await import("./broker/tier.ts");
    await loadBroker();
    return (await import("./queues/tier.ts")).queuesTier;
  },
  transfer: async () => {
    const { loadBroker } = await import("./broker/tier.ts");
    await loadBroker();
    return (await import("./transfer/tier.ts")).transferTier;
  },
  bucket: async () => {
    await loadBrokerWithBucket();
    return (await import("./bucket/tier.ts")).bucketTier;
  },
  tiering: async () => {
    await loadBrokerWithBucket();
    return (await import("./bucket/tiering_tier.ts")).tieringTier;
  },
  metadata: async () => (await import("./metadata/tier.ts")).metadataTier,
  peers: async () => (await import("./peers/tier.ts")).peersTier,
  raft: async () => (await import("./raft/tier.ts")).raftTier,
  storage: async () => (await import("./storage/tier.ts")).storageTier,
};

async function loadBrokerWithBucket(): Promise<void> {
  const { loadBroker } = await import("./broker/tier.ts");
  const { loadFormat } = await import("../formats/mod.ts");
  await Promise.all([loadBroker(), loadFormat("AVRO"), import("../bucket/mod.ts")]);
}
