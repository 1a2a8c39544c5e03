/** The dialog that produces a new record, or sends an existing one again. */
import { useState } from "preact/hooks";
import { api, apiList, Button, FormDialog, Select, TextArea, TextField, useData, useForm } from "../ui/mod.ts";
import { hexOf, type Payload, readableText, type ShownRecord } from "./bytes.ts";

const FORMATS = [["text", "Text"], ["hex", "Hex"], ["base64", "Base64"], ["null", "Null"]] as const;

interface Draft {
  readonly format: typeof FORMATS[number][0];
  readonly data: string;
}

const EMPTY: Draft = { format: "text", data: "" };

function draftOf(payload: Payload | null): Draft {
  if (payload === null) return { format: "null", data: "" };
  const text = readableText(payload);
  // An input removes carriage returns when its text is edited.
  return text === null || text.includes("\r") ? { format: "hex", data: hexOf(payload) } : { format: "text", data: text };
}

const given = ({ format, data }: Draft) => format === "null" ? null : { format, data: format === "text" ? data : data.replace(/\s/g, "") };

interface ProduceProps {
  readonly topic: string;
  /** The record to send again. It must not be truncated. */
  readonly original?: ShownRecord;
  readonly onSent: () => void;
  readonly onClose: () => void;
}

export function ProduceDialog({ topic, original, onSent, onClose }: ProduceProps) {
  const [form, bind] = useForm({
    topic,
    partition: "",
    key: original ? draftOf(original.key) : EMPTY,
    value: original ? draftOf(original.value) : EMPTY,
  });
  const [headers, setHeaders] = useState(() => original?.headers.map(({ key, value }) => ({ key, value: draftOf(value) })) ?? []);
  const topics = useData((signal) => apiList<{ name: string }>(["topics"], "topics", { signal }), [], null);
  const names = topics.data?.map(({ name }) => name) ?? [];
  const addHeader = () => setHeaders([...headers, { key: "", value: EMPTY }]);
  const submit = async () => {
    const isKeyOmitted = form.key.data === "" && original?.key?.sizeBytes !== 0;
    const record = {
      ...form.partition !== "" && { partition: Number(form.partition) },
      key: isKeyOmitted ? null : given(form.key),
      value: given(form.value),
      headers: headers.map(({ key, value }) => ({ key, value: given(value) })),
    };
    type Produced = { results: [{ partition: number; offset: number }] };
    const { results: [{ partition, offset }] } = await api<Produced>("POST", ["topics", form.topic, "records"], {
      body: { records: [record] },
    });
    if (form.topic === topic) onSent();
    return `Wrote offset ${offset} to partition ${partition} of "${form.topic}"`;
  };
  return (
    <FormDialog title={original ? "Send the record again" : "Produce a record"} action="Send" isWide onSubmit={submit} onClose={onClose}>
      <div class="fields">
        <TextField
          label="Topic"
          required
          suggestions={names}
          {...bind("topic")}
        />
        <TextField label="Partition" type="number" min={0} placeholder="Chosen by the key" {...bind("partition")} />
      </div>
      <DraftField label="Key" rows={1} placeholder="No key" {...bind("key")} />
      <DraftField label="Value" rows={8} placeholder={form.value.format === "null" ? "Tombstone" : ""} {...bind("value")} />
      {headers.map((header, at) => (
        <div class="draft" key={at}>
          <TextField
            label={`Header ${at + 1}`}
            value={header.key}
            onChange={(key) => setHeaders(headers.with(at, { ...header, key }))}
          />
          <DraftField
            label={`Value ${at + 1}`}
            rows={1}
            value={header.value}
            onChange={(value) =>
              setHeaders(headers.with(at, { ...header, value }))}
          />
          <Button
            kind="quiet"
            label={`Remove header ${at + 1}`}
            onClick={() =>
              setHeaders(headers.toSpliced(at, 1))}
          >
            Remove
          </Button>
        </div>
      ))}
      <div class="row">
        <Button onClick={addHeader}>Add header</Button>
        <span class="hint">A null value is a tombstone. The record gets the current time.</span>
      </div>
    </FormDialog>
  );
}

interface DraftProps {
  readonly label: string;
  readonly rows: number;
  readonly placeholder?: string;
  readonly value: Draft;
  readonly onChange: (value: Draft) => void;
}

function DraftField({ value, onChange, ...area }: DraftProps) {
  const isNull = value.format === "null";
  return (
    <div class="draft bytes">
      <TextArea {...area} disabled={isNull} value={isNull ? "" : value.data} onChange={(data) => onChange({ ...value, data })} />
      <Select label={`${area.label} format`} options={FORMATS} value={value.format} onChange={(format) => onChange({ ...value, format })} />
    </div>
  );
}
