/** The settings of the topics in runs with tiered storage, and an administrator who turns it on and off. */
import { openAdmin } from "../../client/mod.ts";
import { unlessFailed } from "../transfer/source_changes.ts";
import type { Client } from "../workloads/client.ts";
import { knob, patientOptions } from "../workloads/knobs.ts";
import { AGE_MS, AGING, CONVERTED, EVENTS, FRAGILE, SWITCHED, TABLE, TRIMMED } from "./topics.ts";

type Settings = Readonly<Record<string, string>>;

/** The ways in which the topic `events` becomes tiered. The knob `beginning` is an index. */
export const BEGINNINGS = ["creation", "later", "default"] as const;

const NOT_TIERED: Settings = { "remote.storage.enable": "false" };
const NO_LOCAL_LIMITS: Settings = { "local.retention.bytes": "-2", "local.retention.ms": "-2" };

export const hasTiers = ({ context }: Client): boolean => "beginning" in context.plan.knobs;
const beginningOf = ({ context }: Client) => BEGINNINGS[knob(context, "beginning")];

function localLimits({ context }: Client): Settings {
  const [bytes, ms] = [knob(context, "localBytes"), knob(context, "localMs")];
  return { "local.retention.bytes": String(bytes), "local.retention.ms": String(ms < 0 ? ms : AGE_MS + ms) };
}

const tiered = (client: Client): Settings => ({ "remote.storage.enable": "true", ...localLimits(client) });

/** Returns the additional settings of a new topic. @param isTemporary whether an operator is going to delete it by mistake. */
export function tierSettings(client: Client, topic: string, isTemporary = false): Settings {
  if (!hasTiers(client) || topic === TABLE) return {};
  if (topic === EVENTS) return beginningOf(client) === "creation" ? tiered(client) : localLimits(client);
  if (topic === AGING) return { ...tiered(client), "retention.ms": String(AGE_MS + knob(client.context, "retentionMs")) };
  return isTemporary || [TRIMMED, FRAGILE, SWITCHED].includes(topic) ? tiered(client) : NOT_TIERED;
}

export async function switchTiering(client: Client): Promise<never> {
  const { io, draws, context } = client;
  const admin = openAdmin(io, patientOptions(context));
  const set = (name: string | null, settings: Settings) => {
    const changes = Object.entries(settings).map(([name, value]) => ({ name, operation: "set", value } as const));
    return admin.alterConfigs([{ resource: name === null ? { type: "broker" } : { type: "topic", name }, changes }]);
  };
  const steps = [
    () => beginningOf(client) === "default" ? set(null, { "log.remote.storage.enable": "true" }) : set(EVENTS, tiered(client)),
    () => set(CONVERTED, { ...tiered(client), "cleanup.policy": "delete" }),
    () =>
      set(
        SWITCHED,
        draws.pick([
          { ...NO_LOCAL_LIMITS, "remote.log.copy.disable": "true" },
          { ...NOT_TIERED, "remote.log.delete.on.disable": "true" },
        ]),
      ),
    () => set(SWITCHED, { ...tiered(client), "remote.log.copy.disable": "false" }),
  ];
  for (;;) {
    await client.sleep(draws.between(0, knob(context, "switchMs")));
    const [outcome] = await unlessFailed(draws.pick(steps)()) ?? [];
    if (outcome?.ok === false && outcome.error.error === "INVALID_CONFIG") throw outcome.error;
  }
}
