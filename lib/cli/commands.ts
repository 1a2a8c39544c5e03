/** All commands by name. Each is loaded on first use, so that `serve` starts quickly. */
import type { CommandTable } from "./framework/declare.ts";

export const COMMANDS: CommandTable = {
  serve: { summary: "run a broker", load: async () => (await import("./serve/serve.ts")).serveCommand },
  topic: {
    summary: "list, create, describe, change, move and delete topics",
    load: async () => (await import("./topic/mod.ts")).topicGroup,
  },
  produce: { summary: "send records to a topic", load: async () => (await import("./records/produce.ts")).produceCommand },
  consume: { summary: "print records of topics", load: async () => (await import("./records/consume.ts")).consumeCommand },
  search: {
    summary: "print the records of a topic that match a text, pattern, filter or key",
    load: async () => (await import("./records/search.ts")).searchCommand,
  },
  schema: {
    summary: "list, show, register, check and delete schemas in a schema registry",
    load: async () => (await import("./schema/mod.ts")).schemaGroup,
  },
  group: {
    summary: "list and describe consumer and share groups, move and delete their offsets",
    load: async () => (await import("./group/mod.ts")).groupGroup,
  },
  queue: {
    summary: "create and watch job queues, inspect their dead letters and send them back",
    load: async () => (await import("./queue/mod.ts")).queueGroup,
  },
  transaction: {
    summary: "list, describe and abort transactions, and find hanging ones",
    load: async () => (await import("./transaction/mod.ts")).transactionGroup,
  },
  config: {
    summary: "show and change settings of topics, brokers and groups",
    load: async () => (await import("./config/mod.ts")).configGroup,
  },
  user: {
    summary: "list, create and delete users, and change their passwords",
    load: async () => (await import("./access/user.ts")).userGroup,
  },
  acl: { summary: "list, add, remove and check ACLs", load: async () => (await import("./access/acl.ts")).aclGroup },
  quota: { summary: "list, set and remove client quotas", load: async () => (await import("./access/quota.ts")).quotaGroup },
  cluster: {
    summary: "try out a cluster; show its brokers, quorum, disks, producers and supported APIs",
    load: async () => (await import("./cluster/mod.ts")).clusterGroup,
  },
  "set-aside": {
    summary: "list, export and delete the records that a partition has lost and a node has kept",
    load: async () => (await import("./set_aside/mod.ts")).setAsideGroup,
  },
  bucket: {
    summary: "show and verify the copy of the cluster in its bucket, and undo deletions",
    load: async () => (await import("./bucket/mod.ts")).bucketGroup,
  },
  backup: {
    summary: "copy a running cluster to a directory or S3; list and delete backups",
    load: async () => (await import("./backup/mod.ts")).backupCommand,
  },
  restore: { summary: "restore a backup into a cluster", load: async () => (await import("./backup/mod.ts")).restoreCommand },
  mirror: {
    summary: "copy another Kafka cluster into this one, and keep following it",
    load: async () => (await import("./mirror.ts")).mirrorCommand,
  },
  secrets: { summary: "create the secrets of a secure cluster", load: async () => (await import("./secrets/mod.ts")).secretsGroup },
  doctor: {
    summary: "list what is wrong with a node or cluster, and how to fix it",
    load: async () => (await import("./doctor.ts")).doctorCommand(COMMANDS),
  },
  health: {
    summary: "check whether a broker is ready; exit code 0 or 1",
    load: async () => (await import("./health.ts")).healthCommand,
  },
  bench: { summary: "measure the throughput and latency of a cluster", load: async () => (await import("./bench/mod.ts")).benchGroup },
  completion: {
    summary: "print the completion script of a shell",
    load: async () => (await import("./completion/mod.ts")).completionCommand,
  },
  debug: { summary: "collect information for troubleshooting", load: async () => (await import("./debug/mod.ts")).debugGroup },
  sim: {
    summary: "test the broker by deterministic simulation with failing machines",
    load: async () => (await import("./sim/mod.ts")).simCommand,
  },
  version: { summary: "print the version", load: async () => (await import("./version.ts")).versionCommand },
  __complete: {
    summary: "print completions for the shell scripts",
    hidden: true,
    load: async () => (await import("./completion/mod.ts")).completeCommand(COMMANDS),
  },
};
