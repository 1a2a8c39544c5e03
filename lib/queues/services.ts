/** The dependencies of the handlers and routes of queues. */
import type { RequestContext } from "../broker/mod.ts";
import type { LagSources } from "../diagnosis/mod.ts";
import type { RegistryServices } from "../registry/mod.ts";
import type { ShareSessions } from "./sessions.ts";
import type { ShareGroups } from "./types.ts";

export interface QueueServices extends RegistryServices {
  readonly shares: ShareGroups;
  readonly shareSessions: ShareSessions;
}

/** The context of a request on a node with queues. */
export interface QueueContext extends RequestContext {
  readonly services: QueueServices;
}

export interface QueueSources extends LagSources {
  readonly services: QueueServices;
}
