/** The dialog that changes the voters by hand, or lets the cluster choose them again. */
import { useState } from "preact/hooks";
import { api, FormDialog, Select } from "../ui/mod.ts";
import type { NodeLoad } from "./types.ts";

const AUTOMATIC = "automatic";

export function ChangeVoters({ nodes, onClose }: { readonly nodes: readonly NodeLoad[]; readonly onClose: () => void }) {
  // The table behind the dialog keeps refreshing, but the chosen option must keep its meaning.
  const [choices] = useState(nodes.filter(({ mayVote, isVoter, isLeaving }) => isVoter || mayVote && !isLeaving));
  const [choice, choose] = useState(AUTOMATIC);
  const node = choices.find(({ id }) => String(id) === choice);
  const options = choices.map(({ id, isVoter }) => [String(id), `${isVoter ? "Remove" : "Add"} voter ${id}`] as const);
  const submit = async (): Promise<string> => {
    if (node === undefined) {
      await api("PATCH", ["cluster", "configs"], { body: { remove: ["controller.quorum.size"] } });
      return "The cluster chooses its voters";
    }
    await api(node.isVoter ? "DELETE" : "PUT", ["quorum", "voters", node.id]);
    return node.isVoter ? `Node ${node.id} no longer votes` : `Node ${node.id} votes`;
  };
  return (
    <FormDialog title="Change the voters" action="Change" onSubmit={submit} onClose={onClose}>
      <div>A majority of the voters must run. After a change by hand, the cluster no longer adds voters or replaces dead ones.</div>
      <Select label="Voters" value={choice} onChange={choose} options={[[AUTOMATIC, "Let the cluster choose"], ...options]} />
    </FormDialog>
  );
}
