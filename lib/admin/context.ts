/** The dependencies of the HTTP routes. */
import type { KafkaServer, Readiness } from "../broker/mod.ts";
import type { Bucket } from "../bucket/mod.ts";
import type { Balancer } from "../controller/mod.ts";
import type { Feature } from "../feature.ts";
import type { ProcessMeter } from "../io/real/process.ts";
import type { QueueServices } from "../queues/mod.ts";
import type { FollowerLag, VerifyPart } from "../replication/mod.ts";
import type { LogRing } from "../telemetry/mod.ts";
import type { CertificateFacts, DiskSpace, FactCollector, History } from "../diagnosis/mod.ts";
import type { Site } from "../http/callers/mod.ts";
import type { LeadershipChanges } from "./metrics/leadership_changes.ts";

export interface AdminDependencies {
  readonly services: QueueServices;
  readonly server: KafkaServer;
  readonly history: History<QueueServices>;
  readonly features: readonly Feature[];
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

/** The dependencies of forwarded requests, which a node answers before it is ready. */
export type ForwardedDependencies = Pick<AdminDependencies, "history" | "features" | "logs" | "bucket">;

/** Dependencies of the routes. */
export interface AdminContext extends AdminDependencies {
  readonly site: Site;
  readonly facts: FactCollector;
  readonly meter: ProcessMeter;
  readonly disk: DiskSpace;
  readonly leadershipChanges: LeadershipChanges;
}
