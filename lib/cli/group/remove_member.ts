/** `barnabas group remove-member`: removes members from a group, for example static members that will not return. Source: KIP-345. */
import type { AdminApi } from "../../client/mod.ts";
import { confirm, listed } from "../framework/confirm.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { settle, valueOf } from "../framework/outcomes.ts";

export const removeMember = command({
  name: "remove-member",
  summary: "remove members from a group",
  details: "Useful for static members that stopped and will not return before their session expires. A running member rejoins.",
  connects: true,
  isDestructive: true,
  json: "an array of memberId or groupInstanceId, ok, or error and message",
  flags: {
    "member": { type: "list", short: "m", value: "ID", help: "member id, as shown by describe" },
    "instance": { type: "list", short: "i", value: "ID", help: "group.instance.id of a static member" },
    "all": { type: "boolean", help: "remove all members" },
  },
  arguments: { group: { label: "GROUP", help: "group id", completes: "group" } },
  examples: [{
    command: "barnabas group remove-member billing --instance worker-7 --yes",
    does: "remove a static member that will not return",
  }],
  async run(context, { flags, args }) {
    const named = [
      ...flags.member.map((memberId) => ({ memberId })),
      ...flags.instance.map((groupInstanceId) => ({ groupInstanceId })),
    ];
    if (named.length > 0 === flags.all) throw new UsageError("Choose the members to remove: --member ID, --instance ID, or --all");
    const admin = await context.clients.admin();
    const members = flags.all ? await everyMember(admin, args.group) : named;
    if (members.length === 0) throw new CommandFailed(`Group "${args.group}" has no members`);
    const names = members.map((one) => "memberId" in one ? one.memberId : one.groupInstanceId);
    await confirm(context, `Remove from group ${args.group} ${listed("member", names)}`);
    const done = await admin.removeGroupMembers(args.group, members);
    const rows = members.flatMap((of, row) => done[row] === undefined ? [] : [{ of, outcome: done[row] }]);
    await settle(context, rows, ({ of }) => `Removed member "${Object.values(of)[0]}"`);
  },
});

async function everyMember(admin: AdminApi, group: string) {
  const found = (await admin.describeGroups([group])).get(group);
  if (found === undefined) throw new CommandFailed(`The response of the cluster does not contain group "${group}": try again`);
  return valueOf(found).members.map(({ memberId, groupInstanceId }) => groupInstanceId === null ? { memberId } : { groupInstanceId });
}
