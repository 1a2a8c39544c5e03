/** Moves of a topic's partitions: their progress, and the dialogs that start and cancel them. */
import { useState } from "preact/hooks";
import {
  api,
  Await,
  Checkbox,
  Confirm,
  DialogButton,
  formatBytes,
  FormDialog,
  may,
  Notice,
  plural,
  type Responses,
  Select,
  TextField,
  useData,
} from "../ui/mod.ts";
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
  const cluster = useData((signal) => api<Responses.Cluster>("GET", ["cluster"], { signal }), []);
  const current = logs.map(({ node }) => node).filter((node) => !removingReplicas.includes(node));
  const [replicas, setReplicas] = useState(current);
  const without = (id: number) => replicas.filter((node) => node !== id);
  const submit = async () => {
    await change("POST", ["moves"], { body: { moves: [{ topic, partition, replicas }] } });
    return `Moving partition ${partition}`;
  };
  const canSubmit = replicas.length > 0 && replicas.join() !== current.join();
  return (
    <FormDialog title={`Move partition ${partition}`} action="Move" canSubmit={canSubmit} onSubmit={submit} onClose={onClose}>
      <fieldset class="node-choice">
        <legend>Nodes with a replica</legend>
        <Await loaded={cluster}>
          {({ brokers }) =>
            brokers.map((broker) => (
              <Checkbox
                key={broker.id}
                label={nodeLabel(broker)}
                value={replicas.includes(broker.id)}
                onChange={(isOn) => setReplicas(isOn ? [...replicas, broker.id] : without(broker.id))}
              />
            ))}
        </Await>
        <p class="hint">The partition has {plural(current.length, "replica")}, and will have {replicas.length}.</p>
      </fieldset>
      <Select
        label="Preferred leader"
        options={replicas.toSorted((a, b) => a - b).map((id) => [String(id), `Node ${id}`])}
        value={String(replicas[0])}
        onChange={(id) => setReplicas([Number(id), ...without(Number(id))])}
      />
    </FormDialog>
  );
}

const nodeLabel = ({ id, rack, fenced, replicaCount }: Responses.Broker): string =>
  [`Node ${id}`, rack && `rack ${rack}`, `holds ${plural(replicaCount, "replica")}`, fenced && "offline"].filter(Boolean).join(" · ");
