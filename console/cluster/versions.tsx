/** The progress of a rolling upgrade: the version of each node, the version level, and whether a node may stop. */
import {
  api,
  Await,
  Button,
  type Column,
  Confirm,
  Dialog,
  DialogButton,
  formatDuration,
  may,
  Name,
  Notice,
  type Responses,
  Section,
  Table,
  useData,
} from "../ui/mod.ts";
import { REFRESH_MS } from "./plan.tsx";

type NodeVersion = Responses.VersionLevel["nodes"][number];

type VersionLevel = Responses.VersionLevel;

const COLUMNS: readonly Column<NodeVersion>[] = [
  { label: "Node", cell: ({ id }) => id, width: 125 },
  { label: "Version", cell: ({ version }) => <Name>{version ?? "unknown"}</Name> },
  { label: "Highest level", cell: ({ levelMax }) => levelMax ?? "not reachable" },
  {
    label: "Actions",
    isLabelHidden: true,
    isNumeric: true,
    width: 150,
    cell: ({ id }) => (
      <DialogButton kind="quiet" label={`Stop check for node ${id}`} dialog={(close) => <StopCheck id={id} onClose={close} />}>
        Stop check
      </DialogButton>
    ),
  },
];

export function Versions() {
  const loaded = useData((signal) => api<VersionLevel>("GET", ["version-level"], { signal }), [], REFRESH_MS);
  return (
    <Section title="Versions">
      <Await loaded={loaded}>
        {(status) => (
          <>
            <div>
              The cluster has version level {status.level}. {nextStep(status)}{" "}
              {status.possibleLevel > status.level && may("alter", "cluster") && (
                <DialogButton dialog={(close) => <Raise level={status.possibleLevel} onClose={close} />}>Raise now</DialogButton>
              )}
            </div>
            <Table label="Versions" rows={status.nodes} columns={COLUMNS} keyOf={({ id }) => id} empty={null} />
          </>
        )}
      </Await>
    </Section>
  );
}

function nextStep({ level, possibleLevel, risesInMs, nodes }: VersionLevel): string {
  if (risesInMs !== null) return `It rises to ${possibleLevel} in ${formatDuration(risesInMs)}.`;
  if (possibleLevel > level) return "A node holds it back with its setting version.level.delay.ms.";
  const upgraded = nodes.filter(({ levelMax }) => levelMax !== null && levelMax > level).length;
  return upgraded === 0 ? "" : `${upgraded} of ${nodes.length} nodes run a newer version.`;
}

function Raise({ level, onClose }: { readonly level: number; readonly onClose: () => void }) {
  const submit = () => api("PUT", ["version-level"], { body: { level } }).then(() => `The cluster has version level ${level}`);
  return (
    <Confirm title={`Raise the version level to ${level}`} action="Raise level" onSubmit={submit} onClose={onClose}>
      This turns on the features of the new version. Afterwards, no node can go back to the old executable.
    </Confirm>
  );
}

function StopCheck({ id, onClose }: { readonly id: number; readonly onClose: () => void }) {
  const loaded = useData((signal) => api<Responses.StopCheck>("GET", ["stop-check"], { query: { node: id }, signal }), [id], REFRESH_MS);
  return (
    <Dialog title={`May node ${id} stop?`} onClose={onClose}>
      <div class="stack">
        <Await loaded={loaded}>
          {({ obstacles }) =>
            obstacles.length === 0
              ? <div>Yes. The other nodes can take over.</div>
              : <>{obstacles.map(({ message }) => <Notice key={message} tone="warning">{message}.</Notice>)}</>}
        </Await>
        <div class="actions">
          <Button kind="primary" onClick={onClose}>Close</Button>
        </div>
      </div>
    </Dialog>
  );
}
