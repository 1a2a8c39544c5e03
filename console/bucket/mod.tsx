/** The copy of the cluster in its bucket: its age, the deletions that can be undone, restores and the verification. */
import { useState } from "preact/hooks";
import {
  api,
  Await,
  Button,
  Checkbox,
  type Column,
  DialogButton,
  Empty,
  formatBytes,
  formatCount,
  formatDuration,
  formatTime,
  FormDialog,
  may,
  Name,
  Notice,
  Page,
  plural,
  type Responses,
  Section,
  Stat,
  Stats,
  Table,
  TextField,
  useData,
  useForm,
} from "../ui/mod.ts";
import { AgeStat } from "./age.tsx";

type Status = Responses.BucketStatus;
type Deletion = NonNullable<Status["contents"]>["deletions"][number];

const REFRESH_MS = 2_000;
const ROWS_MAX = 1_000;
const EVENTS = { lost: "Records lost", topic: "Topic deleted", records: "Records deleted" };

export function Bucket() {
  const loaded = useData((signal) => api<Status>("GET", ["bucket"], { query: { limit: ROWS_MAX }, signal }), [], REFRESH_MS);
  const { health, verification } = loaded.data ?? {};
  const isWaiting = health !== undefined && health.unconfirmedTopicCount + health.lostTopicCount > 0;
  const actions = may("alter", "cluster") && (
    <>
      {health?.state === "copying" && verification?.state !== "running" && (
        <DialogButton dialog={(close) => <Verify onClose={close} />}>Verify</DialogButton>
      )}
      {isWaiting && <DialogButton kind="primary" dialog={(close) => <Confirm onClose={close} />}>Confirm</DialogButton>}
    </>
  );
  return (
    <Page
      title="Bucket"
      status={health && (
        <span class="hint">
          <Name>{health.url}</Name>
        </span>
      )}
      actions={actions}
    >
      <Await loaded={loaded}>
        {(status) => (
          <>
            <Notices {...status} />
            <Figures {...status} />
            {status.restoreCount > 0 && <Restores {...status} />}
            {status.contents && <Deletions {...status.contents} />}
          </>
        )}
      </Await>
    </Page>
  );
}

function Notices({ health, lackingTopics, verification }: Status) {
  const { problem, readProblem = null, damagedObjectCount, lackingTopicCount } = health;
  const lostTopicCount = health.lostTopicCount - lackingTopicCount;
  return (
    <>
      {problem !== null && <Notice tone="warning">{problem}</Notice>}
      {readProblem !== null && readProblem !== problem && <Notice tone="warning">{readProblem}</Notice>}
      {damagedObjectCount > 0 && (
        <Notice tone="warning">Not replaced yet: {plural(damagedObjectCount, "damaged or missing object")}.</Notice>
      )}
      {lackingTopics.length > 0 && (
        <Notice tone="bad">
          Old records of {lackingTopics.join(", ")}{" "}
          are damaged or missing in the bucket. Consumers wait until the objects are back, or until you confirm the loss.
        </Notice>
      )}
      {lostTopicCount > 0 && (
        <Notice tone="warning">
          The cluster has lost records of {plural(lostTopicCount, "topic")}. Nothing expires in the bucket until you confirm the loss.
        </Notice>
      )}
      {verification && <Verification {...verification} />}
    </>
  );
}

function Verification({ state, failure, startedAtMs, checkedBytes, totalBytes, damagedCount }: Responses.BucketVerification) {
  if (state === "running") {
    return (
      <div class="actions" role="status">
        <span>Verifying: {formatBytes(checkedBytes)} of {formatBytes(totalBytes)}</span>
        <progress aria-label="Verification" {...totalBytes > 0 && { max: totalBytes, value: checkedBytes }} />
      </div>
    );
  }
  const found = damagedCount === 0 ? "found no damage" : `found ${plural(damagedCount, "damaged or missing object")}`;
  return (
    <Notice tone={state === "failed" ? "bad" : damagedCount > 0 ? "warning" : "good"}>
      The verification of {formatTime(startedAtMs)} has {state === "failed" ? `failed. ${failure}` : `${found}.`}
    </Notice>
  );
}

function Figures({ health, undoMs, contents }: Status) {
  const hasLoss = health.lostTopicCount > health.lackingTopicCount;
  return (
    <Stats>
      <AgeStat health={health} />
      {contents && (
        <>
          <Stat label="Complete up to" hint="a restore has all earlier changes">
            {typeof contents.completeAtMs === "number" ? formatTime(contents.completeAtMs) : "Unknown"}
          </Stat>
          <Stat label="Size" hint={`in ${plural(contents.objectCount, "object")}`}>{formatBytes(contents.bytes)}</Stat>
          <Stat label="Topics" hint="with internal">{formatCount(contents.topicCount)}</Stat>
          <Stat label="Deletions stay" hint={hasLoss ? "the cluster has lost records" : "bucket.undo.ms"}>
            {hasLoss ? "Until you confirm" : formatDuration(undoMs)}
          </Stat>
        </>
      )}
    </Stats>
  );
}

const More = ({ count }: { readonly count: number }) =>
  count > ROWS_MAX
    ? (
      <p class="hint">
        For the other {formatCount(count - ROWS_MAX)}, run <code>barnabas bucket status --all</code>.
      </p>
    )
    : null;

function Restores({ restores, restoreCount }: Status) {
  const columns: Column<Status["restores"][number]>[] = [
    { label: "Topic", cell: ({ topic }) => <Name>{topic}</Name> },
    {
      label: "State",
      cell: ({ phase, bytesLeft, problem }) =>
        phase === "unconfirmed"
          ? `${problem === null ? "Complete" : `Incomplete. ${problem}`}. Retention waits until you confirm`
          : <Name>{problem ?? `Filling${bytesLeft === null ? "" : `, ${formatBytes(bytesLeft)} left`}`}</Name>,
    },
  ];
  return (
    <Section title="Restored topics">
      <Table label="Restored topics" rows={restores} columns={columns} keyOf={({ topic }) => topic} empty={null} />
      <More count={restoreCount} />
    </Section>
  );
}

function Deletions({ deletions, deletionCount }: NonNullable<Status["contents"]>) {
  const [chosen, choose] = useState<Deletion | null>(null);
  const columns: Column<Deletion>[] = [
    { label: "Topic", cell: ({ topic }) => <Name>{topic}</Name>, sortBy: ({ topic }) => topic },
    { label: "Event", cell: ({ kind }) => EVENTS[kind], width: 160 },
    { label: "Time", cell: ({ atMs }) => formatTime(atMs), sortBy: ({ atMs }) => atMs, width: 240, isSecondary: true },
    {
      label: "Actions",
      isLabelHidden: true,
      isNumeric: true,
      width: 110,
      cell: (row) =>
        may("alter", "cluster") && <Button kind="quiet" label={`Restore ${row.topic}`} onClick={() => choose(row)}>Restore</Button>,
    },
  ];
  const empty = <Empty title="Nothing to undo">Deleted topics and records appear here when their deletion has reached the bucket.</Empty>;
  return (
    <Section title="Deletions">
      <Table label="Deletions" rows={deletions} columns={columns} keyOf={({ topicId, kind }) => `${topicId}/${kind}`} empty={empty} />
      <More count={deletionCount} />
      {chosen && <Restore deletion={chosen} onClose={() => choose(null)} />}
    </Section>
  );
}

interface Closable {
  readonly onClose: () => void;
}

function Restore({ deletion: { topic, topicId, kind, as }, onClose }: Closable & { readonly deletion: Deletion }) {
  const [values, bind] = useForm({ as, withDeletedRecords: kind !== "topic" });
  const submit = () => api("POST", ["bucket", "restores"], { body: { topic, topicId, ...values } }).then(() => `Restoring "${values.as}"`);
  return (
    <FormDialog title={`Restore "${topic}"`} action="Restore" onSubmit={submit} onClose={onClose}>
      <div>Creates a new topic from the bucket, and overwrites nothing. The records keep their offsets.</div>
      <TextField label="Name of the new topic" required {...bind("as")} />
      {kind === "topic" && <Checkbox label="Also the records that were deleted before the topic" {...bind("withDeletedRecords")} />}
    </FormDialog>
  );
}

const Verify = ({ onClose }: Closable) => (
  <FormDialog
    title="Verify the bucket"
    action="Verify"
    onSubmit={() => api("POST", ["bucket", "verify"]).then(() => {})}
    onClose={onClose}
  >
    <div>Downloads all objects, and checks their checksums. The cluster uploads damaged and missing ones again.</div>
  </FormDialog>
);

function Confirm({ onClose }: Closable) {
  const submit = async () => {
    const { topicCount } = await api<Responses.BucketConfirmation>("POST", ["bucket", "confirm"], { body: {} });
    return `Confirmed ${plural(topicCount, "topic")}`;
  };
  return (
    <FormDialog title="Confirm all topics" action="Confirm" onSubmit={submit} onClose={onClose}>
      <div>Retention and compaction start in the restored topics. Records that the cluster has lost expire in the bucket.</div>
    </FormDialog>
  );
}
