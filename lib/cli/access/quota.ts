/** `barnabas quota`: lists, sets and removes client quotas. */
import type { QuotaEntity } from "../../client/mod.ts";
import type { Context } from "../framework/context.ts";
import { command, type CommandGroup, type FlagValues } from "../framework/declare.ts";
import { UsageError } from "../framework/exit.ts";
import { parsePairs, parseSize } from "../framework/values.ts";

const NAMES = ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"];

const ENTITY_FLAGS = {
  "user": { type: "string", value: "USER", help: "for this user" },
  "client-id": { type: "string", value: "ID", help: "for clients with this id" },
  "default-user": { type: "boolean", help: "for each user that has no quota of its own" },
  "default-client-id": { type: "boolean", help: "for each client id that has no quota of its own" },
} as const;

const list = command({
  name: "list",
  summary: "list quotas",
  connects: true,
  json: "an array of entity (user, clientId; null is the default), values",
  flags: {},
  arguments: {},
  examples: [{ command: "barnabas quota list", does: "all quotas" }],
  async run({ clients, out }) {
    const quotas = (await (await clients.admin()).listQuotas()).toSorted((a, b) => entityText(a.entity) < entityText(b.entity) ? -1 : 1);
    const rows = quotas.flatMap(({ entity, values }) => Object.entries(values).toSorted().map((pair) => [entityText(entity), ...pair]));
    await out.result(quotas, () => out.table([{ title: "CLIENTS" }, { title: "QUOTA" }, { title: "VALUE", align: "right" }], rows));
    if (quotas.length === 0 && !out.isJson) out.note("No quotas found");
  },
});

const set = command({
  name: "set",
  summary: "set quotas of a user, a client id, or both together",
  details: `Each broker enforces these limits on its own:
  producer_byte_rate, consumer_byte_rate   bytes per second, for example 10MiB
  request_percentage                       time for requests, in percent of one thread
  controller_mutation_rate                 partitions created or deleted per second`,
  connects: true,
  json: "entity, values",
  flags: ENTITY_FLAGS,
  arguments: { pairs: { label: "NAME=VALUE", help: "the new limit", many: true, completes: NAMES.map((name) => `${name}=`) } },
  examples: [
    { command: "barnabas quota set --user alice producer_byte_rate=1MiB", does: "one user" },
    { command: "barnabas quota set --default-user consumer_byte_rate=50MiB", does: "each of the other users" },
  ],
  async run(context, { flags, args }) {
    const values = parsePairs("", args.pairs).map(([name, text]) => {
      const value = name.endsWith("_byte_rate") ? parseSize(text) : Number(text);
      if (value === null || !(value > 0 && value < Infinity)) throw new UsageError(`Invalid "${name}=${text}": write a number above 0`);
      return [name, value] as const;
    });
    await change(context, flags, Object.fromEntries(values));
  },
});

const unset = command({
  name: "unset",
  summary: "remove quotas",
  connects: true,
  json: "entity, values",
  flags: ENTITY_FLAGS,
  arguments: { names: { label: "NAME", help: "default all", many: true, optional: true, completes: NAMES } },
  examples: [{ command: "barnabas quota unset --user alice producer_byte_rate", does: "use the default again" }],
  run: (context, { flags, args }) =>
    change(context, flags, Object.fromEntries((args.names.length === 0 ? NAMES : args.names).map((name) => [name, null]))),
});

export const quotaGroup: CommandGroup = { name: "quota", summary: "list, set and remove client quotas", commands: [list, set, unset] };

async function change(
  { clients, out }: Context,
  flags: FlagValues<typeof ENTITY_FLAGS>,
  values: Readonly<Record<string, number | null>>,
): Promise<void> {
  const unknown = Object.keys(values).find((name) => !NAMES.includes(name));
  if (unknown !== undefined) throw new UsageError(`Unknown quota "${unknown}": there are ${NAMES.join(", ")}`);
  const entity: Record<string, string | null> = {};
  for (const [field, flag] of [["user", "user"], ["clientId", "client-id"]] as const) {
    const [name, isDefault] = [flags[flag], flags[`default-${flag}`]];
    if (name !== null && isDefault) throw new UsageError(`Choose one of --${flag} and --default-${flag}`);
    if (name !== null || isDefault) entity[field] = name;
  }
  if (Object.keys(entity).length === 0) throw new UsageError("Choose the clients with --user, --client-id or their --default flags");
  await (await clients.admin()).alterQuotas(entity, values);
  await out.result({ entity, values }, () => "");
  if (!out.isJson) out.note(`Changed the quotas of ${entityText(entity)}`);
}

function entityText({ user, clientId, ip }: QuotaEntity): string {
  return Object.entries({ "user": user, "client id": clientId, "IP address": ip })
    .flatMap(([type, name]) => name === undefined ? [] : [name === null ? `default ${type}` : `${type} "${name}"`]).join(", ");
}
