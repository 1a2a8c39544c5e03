/** Changes settings of several resources in one request, and reports the result of each. */
import type { AdminApi, ConfigChange, ConfigResource } from "../../client/mod.ts";
import { unknownSetting } from "../../config/mod.ts";
import { confirm } from "../framework/confirm.ts";
import type { Context } from "../framework/context.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { settle } from "../framework/outcomes.ts";
import { lossOfChanges } from "./loss.ts";

export const RESOURCE_FORM = "topic/NAME, broker/ID, broker (the default of all brokers) or group/ID";

export const CHANGE_DETAILS = "Times and sizes may have units, such as 7d or 1GiB. Asks first if the change can delete records.";

/** Parses a resource such as `topic/orders`. @throws {UsageError} */
export function parseResource(text: string): ConfigResource {
  const match = /^(topic|group|broker)(?:\/(.+))?$/s.exec(text);
  const [, type, name] = match ?? [];
  if (type === "broker") return name === undefined ? { type } : { type, name };
  if ((type === "topic" || type === "group") && name !== undefined) return { type, name };
  throw new UsageError(`Invalid resource "${text}": write ${RESOURCE_FORM}`);
}

export function resourceText(resource: ConfigResource): string {
  return resource.name === undefined ? resource.type : `${resource.type}/${resource.name}`;
}

/** Asks if the changes can delete records, sends them, and reports each result. @throws {CommandFailed} if a change failed. */
export async function changeConfigs(
  context: Context,
  resources: readonly ConfigResource[],
  changes: readonly ConfigChange[],
  validateOnly: boolean,
): Promise<void> {
  const admin = await context.clients.admin();
  await refuseUnknownRemovals(admin, resources, changes);
  if (!validateOnly) await confirm(context, () => lossOfChanges(context, resources, changes));
  const done = await admin.alterConfigs(resources.map((resource) => ({ resource, changes })), { validateOnly });
  const what = changes.map(changeText).join(", ");
  await settle(
    context,
    resources.flatMap((resource, row) => done[row] === undefined ? [] : [{ of: { resource: resourceText(resource) }, outcome: done[row] }]),
    ({ of }) => `${validateOnly ? "Would change" : "Changed"} ${of["resource"]}: ${what}`,
  );
}

/** A broker accepts the removal of any name, so a typo would report success and leave the setting. @throws {CommandFailed} */
async function refuseUnknownRemovals(
  admin: AdminApi,
  resources: readonly ConfigResource[],
  changes: readonly ConfigChange[],
): Promise<void> {
  for (const { name } of changes.filter(({ operation }) => operation === "delete")) {
    const problem = unknownSetting(resources[0]!.type, name);
    if (problem === null) continue;
    // Another Kafka may have the setting.
    const described = await admin.describeConfigs(resources);
    if (described.every((one) => one.ok && !one.value.some((entry) => entry.name === name))) throw new CommandFailed(problem);
  }
}

function changeText({ name, operation, value }: ConfigChange): string {
  switch (operation) {
    case "set":
      return `${name}=${value}`;
    case "delete":
      return `${name} unset`;
    case "append":
      return `${value} added to ${name}`;
    case "subtract":
      return `${value} removed from ${name}`;
  }
}
