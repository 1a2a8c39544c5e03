/** Resets the offsets of a group, after a preview. */
import {
  api,
  Await,
  type Column,
  formatCount,
  FormDialog,
  Name,
  Notice,
  plural,
  type Responses,
  Select,
  Table,
  TextField,
  timeFromInput,
  timeToInput,
  useData,
  useForm,
  zoneName,
} from "../ui/mod.ts";
import { partitionName } from "./lag_cause.ts";
import { StopFirst } from "./stop_first.tsx";
import type { Group } from "./types.ts";

const HOUR_MS = 3_600_000;

const CHOICES = [
  ["day", "Replay the last 24 hours"],
  ["hour", "Replay the last hour"],
  ["timestamp", "Go to a time"],
  ["earliest", "Replay everything (earliest)"],
  ["latest", "Skip everything (latest)"],
  ["offset", "Go to an offset"],
  ["shift", "Move by a number of records"],
] as const;

interface Form {
  readonly choice: typeof CHOICES[number][0];
  readonly openedAtMs: number;
  readonly time: string;
  readonly number: string;
  readonly topic: string;
  readonly partition: string;
}

type Step = Responses.ResetResult["offsets"][number];

/** Returns the target for the API, or null while the form is incomplete. */
function targetOf({ choice, openedAtMs, time, number }: Form): object | null {
  const whole = /^-?\d{1,15}$/.test(number) ? Number(number) : NaN;
  switch (choice) {
    case "day":
    case "hour":
      return { kind: "timestamp", timestamp: openedAtMs - (choice === "day" ? 24 : 1) * HOUR_MS };
    case "timestamp":
      return timeFromInput(time) >= 0 ? { kind: choice, timestamp: timeFromInput(time) } : null;
    case "offset":
      return whole >= 0 ? { kind: choice, offset: whole } : null;
    case "shift":
      return Number.isNaN(whole) ? null : { kind: choice, by: whole };
    default:
      return { kind: choice };
  }
}

export function ResetDialog({ group, topics, onClose }: { group: Group; topics: readonly string[]; onClose: () => void }) {
  const now = Date.now();
  const time = timeToInput(now - 24 * HOUR_MS).slice(0, 16);
  const [form, bind] = useForm<Form>({
    choice: "day",
    openedAtMs: now,
    time,
    number: "",
    topic: topics.length > 1 ? "" : topics[0]!,
    partition: "",
  });
  const partitions = group.offsets.filter(({ topic }) => topic === form.topic).map(({ partition }) => String(partition));
  const partition = partitions.includes(form.partition) ? form.partition : "";
  const scope = (form.topic === "" ? topics : [form.topic]).map((topic) => ({
    topic,
    ...partition !== "" && { partitions: [Number(partition)] },
  }));
  const request = { to: targetOf(form), topics: scope };
  const isReady = request.to !== null && group.members.length === 0;
  const send = async (dryRun: boolean, signal?: AbortSignal) =>
    (await api<Responses.ResetResult>("POST", ["groups", group.groupId, "offsets", "reset"], { body: { ...request, dryRun }, signal }))
      .offsets;
  const preview = useData(async (signal) => isReady ? await send(true, signal) : null, [JSON.stringify(request), isReady]);
  const submit = async () => `Reset the offsets of ${plural((await send(false)).length, "partition")}. Start the consumers again`;
  return (
    <FormDialog
      title="Replay or skip records"
      action="Reset offsets"
      isWide
      isDestructive
      canSubmit={Boolean(preview.data) && !preview.error}
      onSubmit={submit}
      onClose={onClose}
    >
      <div class="fields">
        <Select label="New position" options={CHOICES} {...bind("choice")} />
        {form.choice === "timestamp" && <TextField label={`Time (${zoneName()})`} type="datetime-local" step="any" {...bind("time")} />}
        {form.choice === "offset" && <TextField label="Next offset to read" type="number" min={0} {...bind("number")} />}
        {form.choice === "shift" && <TextField label="Records" type="number" hint="Negative: read again" {...bind("number")} />}
        <Select label="Topic" options={withAll(topics)} {...bind("topic")} />
        <Select label="Partition" options={withAll(partitions)} disabled={form.topic === ""} {...bind("partition")} value={partition} />
      </div>
      <StopFirst members={group.members} />
      {isReady && <Await loaded={preview}>{(steps) => steps && <Preview steps={steps} />}</Await>}
    </FormDialog>
  );
}

const withAll = (names: readonly string[]): (readonly [string, string])[] => [["", "All"], ...names.map((name) => [name, name] as const)];

const distanceOf = ({ before, after }: Step): bigint => before === null ? 0n : BigInt(after) - BigInt(before);

function changeText(step: Step): string {
  const distance = distanceOf(step);
  if (distance === 0n) return step.before === null ? "First position" : "No change";
  return distance < 0n ? `${formatCount(-distance)} again` : `${formatCount(distance)} skipped`;
}

const COLUMNS: readonly Column<Step>[] = [
  { label: "Partition", cell: (step) => <Name>{partitionName(step)}</Name> },
  { label: "Now", cell: ({ before }) => formatCount(before), isNumeric: true, width: 120, isSecondary: true },
  { label: "After", cell: ({ after }) => formatCount(after), isNumeric: true, width: 120, isSecondary: true },
  { label: "Records", cell: changeText, isNumeric: true, width: 170 },
];

function Preview({ steps }: { readonly steps: readonly Step[] }) {
  const total = (sign: bigint) => steps.map((step) => sign * distanceOf(step)).reduce((sum, one) => one > 0n ? sum + one : sum, 0n);
  const [again, skipped] = [total(-1n), total(1n)];
  const effects = [again > 0n && `read ${plural(again, "record")} again`, skipped > 0n && `never read ${plural(skipped, "record")}`];
  const clamped = steps.filter(({ clamped }) => clamped).length;
  return (
    <>
      <Notice tone={skipped > 0n ? "warning" : "accent"}>
        <strong>The group will {effects.filter(Boolean).join(", and ") || "continue where it is"}.</strong>
        {clamped > 0 && ` In ${plural(clamped, "partition")}, the position is outside the stored records, so the nearest one is used.`}
      </Notice>
      <Table label="Preview" rows={steps} columns={COLUMNS} keyOf={partitionName} empty={null} />
    </>
  );
}
