/** `barnabas group list`: lists the groups of all brokers, optionally only those in a given state. */
import { command } from "../framework/declare.ts";
import { matcher } from "../topic/list.ts";

/** All states that Kafka defines for groups. Some of them exist only for certain types of groups. */
const STATES = ["Stable", "Empty", "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling", "NotReady", "Dead"];

export const list = command({
  name: "list",
  summary: "list groups",
  connects: true,
  json: "an array of groupId, state, type, protocolType",
  flags: {
    "state": {
      type: "list",
      value: "STATE",
      help: "only groups in this state",
      choices: STATES,
    },
  },
  arguments: { pattern: { label: "PATTERN", help: 'only groups that match; "*" matches any text', optional: true, completes: "group" } },
  examples: [{ command: "barnabas group list --state Empty", does: "groups without members" }],
  async run({ clients, out }, { flags, args }) {
    const admin = await clients.admin();
    const fits = matcher(args.pattern ?? "*");
    const groups = (await admin.listGroups(flags.state.length === 0 ? {} : { states: flags.state }))
      .filter(({ groupId }) => fits(groupId)).toSorted((a, b) => a.groupId < b.groupId ? -1 : 1);
    await out.result(groups, () =>
      out.table(
        [{ title: "GROUP" }, { title: "STATE" }, { title: "TYPE" }, { title: "PROTOCOL" }],
        groups.map(({ groupId, state, type, protocolType }) => [groupId, state, type, protocolType]),
      ));
    if (groups.length === 0 && !out.isJson) out.note("No groups found");
  },
});
