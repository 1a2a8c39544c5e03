/** The dependencies of the HTTP routes. */
import type { KafkaServer, Readiness } from "../broker/mod.ts";
import type { Bucket } from "../bucket/mod.ts";
import type { Balancer } from "../controller/mod.ts";
import type { ProcessMeter } from "../io/real/process.ts";
import type { RegistryServices } from "../registry/mod.ts";
import type { FollowerLag, VerifyPart } from "../replication/mod.ts";
import type { LogRing } from "../telemetry/mod.ts";
import type { FactCollector } from "../diagnosis/facts/fact_collector.ts";
import type { History } from "../diagnosis/history/history.ts";
import type { Site } from "../http/callers/guard.ts";
import type { DiskSpace } from "../diagnosis/facts/disk_space.ts";
import type { LeadershipChanges } from "./metrics/leadership_changes.ts";
import type { CertificateFacts } from "../diagnosis/facts/facts.ts";

export interface AdminDependencies {
  readonly services: RegistryServices;
  readonly server: KafkaServer;
  readonly history: History;
  readonly balancer: Balancer;
  /** Null if this node has no `bucket.url`. */
  readonly bucket: Bucket | null;
  /** Returns whether the cluster has removed this node. Its own metadata may not show this, because the other nodes no longer send any. */
  readonly isRemoved: () => boolean;
  readonly readiness: Readiness;
  /** Buffer with the latest log lines, or null if log lines are not kept. */
  readonly logs: LogRing | null;
  /** Returns how many connections this node has opened to other nodes. */
  readonly peerConnectionsCreated: () => number;
  readonly certificates: () => readonly CertificateFacts[];
  /** Returns the replication lag of each follower of this node. */
  readonly followerLags: () => readonly FollowerLag[];
  readonly verifyPart: VerifyPart;
}

/** Dependencies of the routes. */
export interface AdminContext extends AdminDependencies {
  readonly site: Site;
  readonly facts: FactCollector;
  readonly meter: ProcessMeter;
  readonly disk: DiskSpace;
  readonly leadershipChanges: LeadershipChanges;
}
