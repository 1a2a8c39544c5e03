/** `barnabas cluster add-voter` and `remove-voter`: change the voters of the metadata log by hand. Source: KIP-853. */
import { command } from "../framework/declare.ts";
import { UsageError } from "../framework/exit.ts";

const AUTOMATIC = "barnabas config unset broker controller.quorum.size";

const details = `The cluster chooses its voters by itself, so this command is rarely needed. It sets controller.quorum.size
to "manual": the cluster then no longer adds voters or replaces dead ones. To undo that:
${AUTOMATIC}`;

const voterCommand = (isVoter: boolean, summary: string, does: string) => {
  const name = isVoter ? "add-voter" : "remove-voter";
  return command({
    name,
    summary,
    details,
    connects: true,
    json: "voters",
    flags: {},
    arguments: { node: { label: "NODE", help: "id of the node" } },
    examples: [{ command: `barnabas cluster ${name} 4`, does }],
    async run({ clients, out }, { args }) {
      if (!/^\d{1,9}$/.test(args.node)) throw new UsageError(`Cannot use "${args.node}" as NODE: expected the id of a node, such as 4`);
      const admin = await clients.admin();
      await admin.changeVoter(Number(args.node), isVoter);
      const voters = (await admin.describeQuorum()).voters.map((voter) => voter.id);
      await out.result({ voters }, () => `The voters are ${voters.join(", ")}\n`);
      out.note(`The cluster no longer chooses its voters by itself. To undo that: ${AUTOMATIC}`);
    },
  });
};

export const addVoter = voterCommand(true, "let a node vote in the metadata quorum", "after node 4 has joined");
export const removeVoter = voterCommand(false, "take the vote from a node, which stays in the cluster", "node 4 becomes an observer");
