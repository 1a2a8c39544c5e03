/** Returns the node inside an embedded broker. */
import type { Broker } from "../../lib/embed.ts";
import type { RunningNode } from "../../lib/node/mod.ts";

export const nodeOf = (broker: Broker): RunningNode => broker.node as RunningNode;
