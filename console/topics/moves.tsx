/** Moves of a topic's partitions: their progress, and the dialogs that start and cancel them. */
import { useState } from "preact/hooks";
import { api, Confirm, DialogButton, formatBytes, FormDialog, may, Notice, plural, type Responses, TextField, useData } from "../ui/mod.ts";
import type { Partition, Topic } from "./model.ts";

const REFRESH_MS = 1_000;

/** Sends a change, and returns the number of its partitions. @throws {Error} if any partition was rejected. */
async function change(...request: Parameters<typeof api>): Promise<number> {
  const { results } = await api<Responses.ChangedMoves>(...request);
  const rejected = results.find(({ problem }) => problem !== null);
  if (rejected !== undefined) {
    throw new Error(`Only some partitions have changed. Partition ${rejected.partition}: ${rejected.problem!.detail}`);
  }
  return results.length;
}

export function TopicMoves({ topic }: { readonly topic: string }) {
  const { data, error } = useData((signal) => api<Responses.MovePage>("GET", ["moves"], { query: { topic }, signal }), [topic], REFRESH_MS);
  if (error !== undefined) return <Notice tone="warning">Cannot show the progress of the moves. {error.message}</Notice>;
  if (data === undefined || data.moveCount === 0) return null;
  const stuck = data.moves.find(({ obstacle }) => obstacle !== null);
  const cancel = async () => `Cancelled the moves of ${plural(await change("DELETE", ["moves"], { query: { topic } }), "partition")}`;
  const dialog = (close: () => void) => (
    <Confirm title="Cancel moves" action="Return to the former replicas" onSubmit={cancel} onClose={close}>
      The partitions of <b>{topic}</b> keep their former replicas. The partial copies are deleted.
    </Confirm>
  );
  return (
    <div class="card moves">
      <span>{plural(data.moveCount, "partition")} moving</span>
      <progress aria-label="Copied" value={data.copiedBytes} max={data.totalBytes || 1} />
      <span>
        {formatBytes(data.copiedBytes)} of {formatBytes(data.totalBytes)}
        {stuck && `. Partition ${stuck.partition} waits: ${stuck.obstacle}`}
      </span>
      {may("alter", "cluster") && <DialogButton dialog={dialog}>Cancel moves</DialogButton>}
    </div>
  );
}

export function SetReplicas({ topic, onClose }: { readonly topic: Topic; readonly onClose: () => void }) {
  const [count, setCount] = useState(String(topic.replicationFactor));
  const submit = async () => {
    const changed = await change("PUT", ["topics", topic.name, "replication-factor"], { body: { replicationFactor: Number(count) } });
    return `Changing the replicas of ${plural(changed, "partition")}`;
  };
  const hint = `Each further replica copies ${formatBytes(topic.sizeBytes)}. Clients continue meanwhile.`;
  return (
    <FormDialog title="Change replicas" action="Change" onSubmit={submit} onClose={onClose}>
      <TextField label="Replicas of each partition" type="number" required min={1} value={count} onChange={setCount} hint={hint} />
    </FormDialog>
  );
}

export function MovePartition(
  { topic, partition: { partition, logs, removingReplicas }, onClose }: {
    readonly topic: string;
    readonly partition: Partition;
    readonly onClose: () => void;
  },
) {
  const [nodes, setNodes] = useState(logs.map(({ node }) => node).filter((node) => !removingReplicas.includes(node)).join(", "));
  const replicas = nodes.match(/\d+/g)?.map(Number) ?? [];
  const submit = async () => {
    await change("POST", ["moves"], { body: { moves: [{ topic, partition, replicas }] } });
    return `Moving partition ${partition}`;
  };
  return (
    <FormDialog
      title={`Move partition ${partition}`}
      action="Move"
      canSubmit={/^[\d\s,]*\d[\s,]*$/.test(nodes)}
      onSubmit={submit}
      onClose={onClose}
    >
      <TextField
        label="Nodes"
        required
        value={nodes}
        onChange={setNodes}
        hint="Ids, separated by commas. The first node is the preferred leader."
      />
    </FormDialog>
  );
}
