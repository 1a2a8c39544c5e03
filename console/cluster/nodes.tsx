/** The view "Nodes": the load of each node, joining and leaving, and the moves of partitions. */
import { useState } from "preact/hooks";
import {
  api,
  Await,
  Badge,
  Button,
  type Column,
  Confirm,
  copy,
  Dialog,
  DialogButton,
  formatBytes,
  formatCount,
  FormDialog,
  may,
  Name,
  Notice,
  Page,
  plural,
  Table,
  useData,
} from "../ui/mod.ts";
import { Pinned, Plan, REFRESH_MS, RunningMoves } from "./plan.tsx";
import type { Balance, NodeLoad } from "./types.ts";
import { ChangeVoters } from "./voters.tsx";
import { Versions } from "./versions.tsx";

export function Nodes() {
  // Each request starts only the next moves, so they are repeated until the plan is done.
  const [isBalancing, setBalancing] = useState(false);
  const loaded = useData(
    async (signal) => {
      const balance = await api<Balance>(isBalancing ? "POST" : "GET", ["balance"], { signal });
      if (balance.planned.length + balance.runningCount === 0) setBalancing(false);
      return balance;
    },
    [],
    REFRESH_MS,
  );
  const { data } = loaded;
  const actions = data && (
    <>
      {data.nodes.length > 1 && may("alter", "cluster") && (
        <DialogButton dialog={(close) => <ChangeVoters nodes={data.nodes} onClose={close} />}>Change voters</DialogButton>
      )}
      <DialogButton dialog={(close) => <AddNode balance={data} onClose={close} />}>Add a node</DialogButton>
    </>
  );
  return (
    <Page title="Nodes" actions={actions}>
      <Await loaded={loaded}>
        {(balance) => (
          <>
            {balance.obstacles.map(({ message }) => <Notice key={message} tone="warning">{message}.</Notice>)}
            <NodeTable balance={balance} />
            {balance.runningCount > 0 && <RunningMoves />}
            <Plan balance={balance} isBalancing={isBalancing} setBalancing={setBalancing} />
            <Pinned topics={balance.pinned} />
          </>
        )}
      </Await>
      <Versions />
    </Page>
  );
}

function NodeTable({ balance: { nodes, controllerId, nodeId } }: { readonly balance: Balance }) {
  const [chosen, choose] = useState<NodeLoad | null>(null);
  const numeric = (label: string, of: (node: NodeLoad) => number | null, format: typeof formatBytes): Column<NodeLoad> => ({
    label,
    cell: (node) => node.isBroker ? format(of(node)) : "–",
    sortBy: of,
    isNumeric: true,
    width: 85,
  });
  const action = (node: NodeLoad) => {
    const text = node.isLeaving ? "Keep" : "Remove";
    return <Button kind="quiet" label={`${text} node ${node.id}`} onClick={() => choose(node)}>{text}</Button>;
  };
  const columns: Column<NodeLoad>[] = [
    { label: "Node", cell: ({ id }) => <>{id} {id === controllerId && <Badge tone="accent">Controller</Badge>}</>, width: 120 },
    { label: "State", cell: (node) => <State node={node} />, width: 120 },
    { label: "Roles", cell: rolesOf, width: 110, isSecondary: true },
    { label: "Address", cell: ({ address }) => <Name>{address ?? "–"}</Name>, isSecondary: true },
    { label: "Rack", cell: ({ rack }) => <Name>{rack ?? "–"}</Name>, sortBy: ({ rack }) => rack, width: 70, isSecondary: true },
    numeric("Replicas", ({ replicaCount }) => replicaCount, formatCount),
    numeric("Leads", ({ leaderCount }) => leaderCount, formatCount),
    numeric("Stored", ({ logBytes }) => logBytes, formatBytes),
    numeric("Free", ({ freeBytes }) => freeBytes, formatBytes),
    {
      label: "Actions",
      isLabelHidden: true,
      isNumeric: true,
      width: 95,
      cell: (node) => may("alter", "cluster") && nodes.length > 1 && action(node),
    },
  ];
  const Change = chosen?.isLeaving ? Keep : Remove;
  return (
    <>
      <Table label="Nodes" rows={nodes} columns={columns} keyOf={({ id }) => id} empty={null} />
      {chosen && <Change node={chosen} isOwn={chosen.id === nodeId} onClose={() => choose(null)} />}
    </>
  );
}

function rolesOf({ isBroker, isVoter, mayVote }: NodeLoad): string {
  if (!isBroker) return isVoter ? "Voter" : "Spare voter";
  return isVoter ? "Broker, voter" : mayVote ? "Broker" : "Broker only";
}

function State({ node: { isLeaving, isFenced } }: { readonly node: NodeLoad }) {
  if (isLeaving) return <Badge tone="warning">{isFenced ? "Down, leaving" : "Leaving"}</Badge>;
  return isFenced ? <Badge tone="bad">Down</Badge> : <Badge tone="good">Active</Badge>;
}

interface ChangeProps {
  readonly node: NodeLoad;
  /** Whether the node serves this console. */
  readonly isOwn: boolean;
  readonly onClose: () => void;
}

function Remove({ node: { id, replicaCount }, isOwn, onClose }: ChangeProps) {
  const submit = () => api("POST", ["removals"], { body: { nodes: [id] } }).then(() => `Node ${id} is leaving`);
  return (
    <Confirm title={`Remove node ${id}`} action="Remove node" onSubmit={submit} onClose={onClose}>
      Other nodes take over {plural(replicaCount, "replica")}. Then node {id}{" "}
      is removed, and its process ends. Until then, you can cancel the removal. Afterwards, the node can only join again with an empty data
      directory.{isOwn && " This node serves the console: continue on another node."}
    </Confirm>
  );
}

function Keep({ node: { id }, onClose }: ChangeProps) {
  const submit = () => api("POST", ["removals", "cancel"], { body: { nodes: [id] } }).then(() => `Node ${id} stays`);
  return (
    <FormDialog title={`Cancel the removal of node ${id}`} action="Keep node" onSubmit={submit} onClose={onClose}>
      <div>Running moves away from the node are cancelled. Balancing gives it replicas again.</div>
    </FormDialog>
  );
}

function AddNode({ balance: { nodes }, onClose }: { readonly balance: Balance; readonly onClose: () => void }) {
  const address = nodes.find(({ isLeaving, isFenced }) => !isLeaving && !isFenced)?.address ?? null;
  const line = `barnabas serve --join ${address} --listen NEW_HOST:9092`;
  return (
    <Dialog title="Add a node" onClose={onClose}>
      <div class="stack">
        {address === null
          ? (
            <div>
              This node does not listen for other nodes yet. Restart it once with <code>--peer-listen HOST:9093</code>.
            </div>
          )
          : (
            <>
              <div>Run this on the new machine, with an empty data directory and the security settings of the other nodes:</div>
              <code>{line}</code>
              <div>The node gets an id, and balancing moves partitions to it.</div>
            </>
          )}
        <div class="actions">
          {address !== null && <Button onClick={() => copy(line)}>Copy</Button>}
          <Button kind="primary" onClick={onClose}>Close</Button>
        </div>
      </div>
    </Dialog>
  );
}
