/** Changes of a topic: add partitions, delete records, delete the topic. */
import { useState } from "preact/hooks";
import {
  ActionMenu,
  api,
  apiAll,
  Confirm,
  formatBytes,
  FormDialog,
  href,
  may,
  me,
  type MenuItem,
  navigate,
  Notice,
  plural,
  Select,
  TextField,
  useForm,
} from "../ui/mod.ts";
import type { Topic } from "./model.ts";
import { SetReplicas } from "./moves.tsx";

interface Props {
  readonly topic: Topic;
  readonly onClose: () => void;
}

export function TopicActions({ topic }: { readonly topic: Topic }) {
  const deletion = { isOffered: may("delete", "topic", topic.name), isDestructive: true };
  const items: readonly MenuItem[] = [
    {
      label: "Add partitions",
      isOffered: may("alter", "topic", topic.name),
      dialog: (close) => <AddPartitions topic={topic} onClose={close} />,
    },
    { label: "Change replicas", isOffered: may("alter", "cluster"), dialog: (close) => <SetReplicas topic={topic} onClose={close} /> },
    { label: "Delete records", ...deletion, dialog: (close) => <DeleteRecords topic={topic} onClose={close} /> },
    { label: "Delete topic", ...deletion, dialog: (close) => <DeleteTopic topic={topic} onClose={close} /> },
  ];
  return <ActionMenu items={items} />;
}

function AddPartitions({ topic: { name, partitionCount }, onClose }: Props) {
  const [count, setCount] = useState(String(partitionCount + 1));
  const submit = async () => {
    await api("PUT", ["topics", name, "partitions"], { body: { count: Number(count) } });
    return `"${name}" now has ${plural(count, "partition")}`;
  };
  return (
    <FormDialog title="Add partitions" action="Add" onSubmit={submit} onClose={onClose}>
      <TextField
        label="New number of partitions"
        type="number"
        required
        min={partitionCount + 1}
        value={count}
        onChange={setCount}
        hint={`The topic has ${plural(partitionCount, "partition")}.`}
      />
      <Notice tone="warning">
        Partitions cannot be removed. New records may go to another partition than earlier records with the same key, so consumers may read
        them out of order.
      </Notice>
    </FormDialog>
  );
}

/** The next dialog says whether the bucket can restore the records. */
const deletes = () => me.value?.hasBucket ? "deletes" : "permanently deletes";

function DeleteRecords({ topic, onClose }: Props) {
  const [form, bind] = useForm({ partition: "all", before: "" });
  const isAll = form.partition === "all";
  const chosen = topic.partitions.filter(({ partition }) => isAll || String(partition) === form.partition);
  const unknown = chosen.find(({ highWatermark }) => highWatermark === null);
  // The offsets are explicit, so that no record is deleted that the dialog has not counted.
  const steps = chosen.flatMap(({ partition, startOffset, highWatermark }) => {
    if (startOffset === null || highWatermark === null) return [];
    const before = isAll || form.before === "" ? highWatermark : Math.min(Number(form.before), highWatermark);
    return before > startOffset ? [{ partition, before, count: before - startOffset }] : [];
  });
  const count = steps.reduce((sum, { count }) => sum + count, 0);
  const submit = async () => {
    const pathOf = (partition: number) => ["topics", topic.name, "partitions", partition, "records"];
    await apiAll(steps.map(({ partition, before }) => ["DELETE", pathOf(partition), { query: { before } }]));
    return `Deleted ${plural(count, "record")}`;
  };
  const options = [
    ["all", "All partitions"],
    ...topic.partitions.map(({ partition }) => [`${partition}`, `Partition ${partition}`] as const),
  ] as const;
  return (
    <FormDialog
      title="Delete records"
      action={`Delete ${plural(count, "record")}`}
      isDestructive
      canSubmit={count > 0 && !unknown}
      onSubmit={submit}
      onClose={onClose}
    >
      <div class="fields">
        <Select label="Partition" options={options} {...bind("partition")} />
        {!isAll && <TextField label="Before offset" type="number" min={0} placeholder="All records" {...bind("before")} />}
      </div>
      {unknown
        ? <Notice tone="warning">Partition {unknown.partition} is not available. Choose another partition, or try again later.</Notice>
        : count === 0
        ? <p>There are no such records.</p>
        : (
          <p>
            This {deletes()} <b>{plural(count, "record")}</b> in {plural(steps.length, "partition")} of{" "}
            <b>{topic.name}</b>, even if a group has not read them yet.
          </p>
        )}
    </FormDialog>
  );
}

function DeleteTopic({ topic: { name, recordCount, totalSizeBytes }, onClose }: Props) {
  const submit = async () => {
    await api("DELETE", ["topics", name]);
    navigate(href(["topics"]));
    return `Deleted topic "${name}"`;
  };
  return (
    <Confirm title="Delete topic" action="Delete" typed={name} onSubmit={submit} onClose={onClose}>
      This {deletes()} <b>{name}</b> with{" "}
      <b>{recordCount === null ? "all its records" : `${plural(recordCount, "record")} (${formatBytes(totalSizeBytes)})`}</b>, its settings,
      and the offsets that groups have committed for it.
    </Confirm>
  );
}
