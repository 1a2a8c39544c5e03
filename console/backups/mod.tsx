/** The backups in the node's `backup.dir`, and the job that creates, verifies or restores one. */
import { useState } from "preact/hooks";
import {
  api,
  apiPages,
  Await,
  Button,
  type Column,
  DialogButton,
  Empty,
  formatBytes,
  formatCount,
  formatTime,
  FormDialog,
  may,
  Name,
  Notice,
  Page,
  plural,
  type Responses,
  Select,
  Table,
  TextField,
  useData,
  useForm,
} from "../ui/mod.ts";

type Job = NonNullable<Responses.LatestJob["job"]>;
type Folder = Responses.BackupPage["folders"][number];

const TITLES = { backup: "Backup", verify: "Verification", restore: "Restore" };
const JOB = ["backup-job"];
const JOB_REFRESH_MS = 1_000;

export function Backups() {
  const job = useData((signal) => api<Responses.LatestJob>("GET", JOB, { signal }), [], JOB_REFRESH_MS).data?.job;
  const isRunning = job?.state === "running";
  const loaded = useData(
    (signal) => apiPages<Responses.BackupPage>(["backups"], { signal }),
    [isRunning],
    null,
  );
  const directory = loaded.data?.[0]?.directory;
  const mayStart = may("alter", "cluster") && !isRunning;
  const create = (close: () => void) => <JobDialog action="backup" name={loaded.data?.[0]?.folders[0]?.name ?? "daily"} onClose={close} />;
  return (
    <Page title="Backups" actions={directory && mayStart && <DialogButton kind="primary" dialog={create}>Back up now</DialogButton>}>
      {job && <JobNotice job={job} />}
      <Await loaded={loaded}>
        {(pages) =>
          directory
            ? <Folders folders={pages.flatMap(({ folders }) => folders)} directory={directory} mayStart={mayStart} />
            : (
              <Empty title="This node has no directory for backups">
                Start it with the setting <code>backup.dir</code>, or run <code>barnabas backup DIRECTORY</code> on any machine.
              </Empty>
            )}
      </Await>
    </Page>
  );
}

function JobNotice({ job: { action, name, state, phase, done, total, bytes, result, error } }: { readonly job: Job }) {
  const title = `${TITLES[action]} of "${name}"`;
  if (state === "cancelled") return <Notice tone="warning">{title} was cancelled.</Notice>;
  if (state === "failed") return <Notice tone="bad">{title} has failed. {error}</Notice>;
  if (result !== null) {
    return (
      <Notice tone={result.notes.length > 0 ? "warning" : "good"}>
        {title} is done: {plural(result.topicCount, "topic")}, {plural(result.recordCount, "record")}, {formatBytes(result.bytes)}.
        {result.notes.map((note) => <div key={note}>{note}.</div>)}
      </Notice>
    );
  }
  const cancel = (close: () => void) => (
    <FormDialog
      title="Stop the job"
      action="Stop job"
      onSubmit={() => api("DELETE", JOB).then(() => {})}
      onClose={close}
    >
      Earlier backups stay intact. A restore continues when you start it again.
    </FormDialog>
  );
  return (
    <div class="actions" role="status">
      <span>{title}: {phase}{bytes > 0 && `, ${formatBytes(bytes)}`}</span>
      <progress aria-label={title} {...total > 0 && { max: total, value: done }} />
      {may("alter", "cluster") && <DialogButton kind="quiet" dialog={cancel}>Stop</DialogButton>}
    </div>
  );
}

function Folders({ folders, directory, mayStart }: { folders: readonly Folder[]; directory: string; mayStart: boolean }) {
  const [chosen, choose] = useState<Folder & Pick<Job, "action"> | null>(null);
  const button = (folder: Folder, action: Job["action"], label: string) => (
    <Button
      kind="quiet"
      label={`${label} ${folder.name}`}
      onClick={() => choose({ ...folder, action })}
    >
      {label}
    </Button>
  );
  const columns: Column<Folder>[] = [
    { label: "Name", cell: ({ name }) => <Name>{name}</Name>, sortBy: ({ name }) => name },
    {
      label: "Latest backup",
      cell: ({ latest, problem }) => latest ? formatTime(latest.createdAtMs) : <Name>{problem!}</Name>,
      width: 240,
    },
    { label: "Kept", cell: ({ numbers }) => numbers.length, isNumeric: true, width: 70, isSecondary: true },
    { label: "Topics", cell: ({ latest }) => formatCount(latest?.topicCount), isNumeric: true, width: 80, isSecondary: true },
    { label: "Records", cell: ({ latest }) => formatCount(latest?.recordCount), isNumeric: true, width: 130, isSecondary: true },
    { label: "Size", cell: ({ latest }) => formatBytes(latest?.bytes), isNumeric: true, width: 100 },
    {
      label: "Actions",
      isLabelHidden: true,
      isNumeric: true,
      width: 180,
      cell: (row) => mayStart && row.numbers.length > 0 && <>{button(row, "verify", "Verify")}{button(row, "restore", "Restore")}</>,
    },
  ];
  const empty = <Empty title="No backups yet">This node stores them in {directory}.</Empty>;
  return (
    <>
      <Table label="Backups" rows={folders} columns={columns} keyOf={({ name }) => name} empty={empty} />
      {chosen && <JobDialog {...chosen} onClose={() => choose(null)} />}
    </>
  );
}

const DIALOGS = {
  backup: [
    "Back up",
    "Copies the running cluster. The folder keeps its two latest backups. Older ones are deleted, except for the last copy of a topic.",
  ],
  verify: ["Verify", "Reads all files of the backup, and checks their checksums."],
  restore: ["Restore", "Adds what this cluster lacks, and overwrites nothing. Stop the producers and consumers of the topics first."],
} as const;

const EXPIRED = [
  ["", "Stop, and name their topics"],
  ["keep", "Keep them: turn off retention.ms"],
  ["delete", "Let retention delete them"],
] as const;

interface JobDialogProps extends Pick<Job, "action" | "name"> {
  readonly numbers?: readonly number[];
  readonly onClose: () => void;
}

function JobDialog({ action, name, numbers = [], onClose }: JobDialogProps) {
  const [values, bind] = useForm({ name, number: "", topics: "", expiredRecords: "" });
  const topics = values.topics.split(/[\s,]+/).filter((topic) => topic !== "");
  const body = {
    action,
    name: values.name,
    ...action !== "backup" && values.number !== "" && { number: Number(values.number) },
    ...topics.length > 0 && { topics },
    ...values.expiredRecords !== "" && { expiredRecords: values.expiredRecords },
  };
  const [verb, explanation] = DIALOGS[action];
  const options = [["", "Latest"] as const, ...numbers.map((number) => [String(number), `Number ${number}`] as const)];
  const submit = () => api("POST", JOB, { body }).then(() => {});
  return (
    <FormDialog title={action === "backup" ? verb : `${verb} "${name}"`} action={verb} onSubmit={submit} onClose={onClose}>
      <div>{explanation}</div>
      {action === "backup"
        ? <TextField label="Name" required {...bind("name")} />
        : <Select label="Backup" options={options} {...bind("number")} />}
      {action !== "verify" && <TextField label="Topics" hint="Separated by commas. Empty for the whole cluster." {...bind("topics")} />}
      {action === "restore" && <Select label="Records older than their retention" options={EXPIRED} {...bind("expiredRecords")} />}
    </FormDialog>
  );
}
