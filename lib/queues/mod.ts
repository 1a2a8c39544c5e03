/**
 * Entry point of `queues`: Kafka's share groups on a node, and job queues over HTTP. The pure rules are in `state/share` and
 * `state/groups/share`. Source: docs/decisions/84_share_groups.md.
 */
import type { RecordTimes } from "../diagnosis/mod.ts";
import type { Feature } from "../feature.ts";
import type { RegistryServices } from "../registry/mod.ts";
import { queueFacts } from "./findings.ts";
import { QUEUE_HANDLERS } from "./handlers/mod.ts";
import { exportSharePositions, importSharePositions } from "./handlers/share_positions.ts";
import { addQueueMetrics } from "./metrics.ts";
import type { QueueServices } from "./services.ts";
import { ShareSessions } from "./sessions.ts";
import { Shares } from "./share_groups.ts";

export { queueRules } from "./findings.ts";
export { figuresOf, type QueueState, queueStates, queueTopics, unfinishedIn } from "./lag.ts";
export { QUEUE_HANDLERS, type QueueServices };

/** Fraction of the memory budget of share groups that their sessions may use. */
const SESSIONS_FRACTION = 0.25;

/** Adds the services of queues to the object `given`, because the handlers get that object in their context. */
export function queuesFeature(given: RegistryServices, recordTimes: RecordTimes) {
  const shares = new Shares(given);
  const shareSessions = new ShareSessions(
    { sessionsMax: given.settings.groupShareMaxShareSessions, bytesMax: given.memory.budgetOf("shareGroups") * SESSIONS_FRACTION },
    ({ groupId, memberId, used }) => shares.releaseAll(groupId, memberId, [...used.values()]),
  );
  const services: QueueServices = Object.assign(given, { shares, shareSessions });
  const feature = {
    handlers: [...QUEUE_HANDLERS, exportSharePositions, importSharePositions],
    nodeHandlers: shares.handlers,
    addRoutes: async (api) => (await import("./http/mod.ts")).addQueueRoutes(api, { services, recordTimes }),
    addMetrics: (scrape, metrics) => addQueueMetrics(scrape, metrics, { services, recordTimes }),
    facts: () => ({ queues: queueFacts(services) }),
    release: () => shares.release(),
    close: () => shares.close(),
  } satisfies Feature;
  return { ...feature, services };
}
