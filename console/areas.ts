/** The areas of the console, in the order of the navigation. */
import type { ComponentType } from "preact";
import { Bucket } from "./bucket/mod.tsx";
import { Groups } from "./groups/mod.tsx";
import { Overview } from "./overview/mod.tsx";
import { Nodes } from "./cluster/nodes.tsx";
import { Log } from "./log/log.tsx";
import { Queues } from "./queues/mod.tsx";
import { Schemas } from "./schemas/mod.tsx";
import { isSecurityOffered, Security } from "./security/security.tsx";
import { Settings } from "./settings/settings.tsx";
import { Topics } from "./topics/topics.tsx";
import { Transactions } from "./transactions/mod.tsx";
import { isGranted, may, me } from "./ui/mod.ts";

export interface Area {
  /** First segment of the URL. The area without a segment is the start page. */
  readonly segment: string;
  readonly label: string;
  /** Receives the remaining segments of the URL. */
  readonly View: ComponentType<{ readonly path: readonly string[] }>;
  /** Returns whether the navigation offers the area. Default: always. */
  readonly isOffered?: () => boolean;
}

export const AREAS: readonly Area[] = [
  { segment: "", label: "Overview", View: Overview, isOffered: () => isGranted("describe", "cluster") },
  { segment: "topics", label: "Topics", View: Topics },
  { segment: "groups", label: "Groups", View: Groups },
  { segment: "queues", label: "Queues", View: Queues },
  { segment: "schemas", label: "Schemas", View: Schemas },
  { segment: "transactions", label: "Transactions", View: Transactions },
  { segment: "nodes", label: "Nodes", View: Nodes, isOffered: () => isGranted("describe", "cluster") },
  { segment: "bucket", label: "Bucket", View: Bucket, isOffered: () => me.value?.hasBucket === true && isGranted("describe", "cluster") },
  { segment: "security", label: "Security", View: Security, isOffered: isSecurityOffered },
  { segment: "settings", label: "Settings", View: Settings, isOffered: () => may("describe-configs", "cluster") },
  { segment: "log", label: "Log", View: Log, isOffered: () => isGranted("alter", "cluster") },
];
