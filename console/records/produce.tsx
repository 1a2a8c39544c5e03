/** The dialog that produces a new record, or sends an existing one again. */
import { useState } from "preact/hooks";
import { FORMAT_NAMES, type Subject } from "../schemas/model.ts";
import { api, apiList, Button, FormDialog, Notice, type Responses, Select, TextArea, TextField, useData, useForm } from "../ui/mod.ts";
import { hexOf, type Payload, readableText, type ShownRecord } from "./bytes.ts";

const FORMATS = [["text", "Text"], ["hex", "Hex"], ["base64", "Base64"], ["null", "Null"]] as const;
const WITH_SCHEMA = [["schema", "Schema"], ...FORMATS] as const;

interface Draft {
  /** Absent until the user chooses one. */
  readonly format?: typeof WITH_SCHEMA[number][0];
  readonly data: string;
}

/** The fields for thousands of headers would freeze the page. */
const EDITED_HEADERS_MAX = 100;

const EMPTY: Draft = { data: "" };

function draftOf(payload: Payload | null): Draft {
  if (payload === null) return { format: "null", data: "" };
  const text = readableText(payload);
  // An input removes carriage returns when its text is edited.
  return text === null || text.includes("\r") ? { format: "hex", data: hexOf(payload) } : { format: "text", data: text };
}

const formatOf = ({ format }: Draft, subject: Subject | undefined) => format ?? (subject ? "schema" : "text");

function given(draft: Draft, subject?: Subject) {
  const format = formatOf(draft, subject);
  return format === "null" ? null : { format, data: format === "hex" || format === "base64" ? draft.data.replace(/\s/g, "") : draft.data };
}

/** Returns the subjects for the keys and values of a topic. */
function useSubjects(topic: string) {
  const load = async (signal: AbortSignal) =>
    topic === "" ? [] : await apiList(["subjects"], (page: Responses.SubjectPage) => page.subjects, { query: { topic }, signal });
  const { data, error } = useData(load, [topic], null);
  const [key, value] = ["key", "value"].map((part) => data?.find(({ subject }) => subject === `${topic}-${part}`));
  return { key, value, error };
}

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
    partition: null as string | null,
    key: original ? draftOf(original.key) : EMPTY,
    value: original ? draftOf(original.value) : EMPTY,
  });
  const [headers, setHeaders] = useState(() => original?.headers.map(({ key, value }) => ({ key, value: draftOf(value) })) ?? []);
  const topics = useData((signal) => apiList(["topics"], (page: Responses.TopicPage) => page.topics, { signal }), [], null);
  const names = topics.data?.map(({ name }) => name) ?? [];
  const subjects = useSubjects(form.topic);
  // The record stays in its partition, which keeps the order of its key. Its producer may have used another partitioner than the node.
  const partition = form.partition ?? (original && form.topic === topic ? String(original.partition) : "");
  const ifEmpty = form.value.format === "null" ? "Tombstone" : "";
  const submit = async () => {
    const isKeyOmitted = form.key.data === "" && original?.key?.sizeBytes !== 0;
    const record = {
      ...partition !== "" && { partition: Number(partition) },
      key: isKeyOmitted ? null : given(form.key, subjects.key),
      value: given(form.value, subjects.value),
      headers: headers.map(({ key, value }) => ({ key, value: given(value) })),
    };
    const { results } = await api<Responses.ProducedRecords>("POST", ["topics", form.topic, "records"], { body: { records: [record] } });
    if (form.topic === topic) onSent();
    return `Wrote offset ${results[0]!.offset} to partition ${results[0]!.partition} of "${form.topic}"`;
  };
  return (
    <FormDialog title={original ? "Send the record again" : "Produce a record"} action="Send" isWide onSubmit={submit} onClose={onClose}>
      <div class="fields">
        <TextField label="Topic" required suggestions={names} {...bind("topic")} />
        <TextField label="Partition" type="number" min={0} placeholder="Chosen by the key" {...bind("partition")} value={partition} />
      </div>
      {subjects.error && <Notice tone="warning">Cannot check whether the topic has a schema. {subjects.error.message}</Notice>}
      <DraftField label="Key" rows={1} placeholder="No key" subject={subjects.key} original={original?.key} {...bind("key")} />
      <DraftField label="Value" rows={8} placeholder={ifEmpty} subject={subjects.value} original={original?.value} {...bind("value")} />
      <HeaderFields headers={headers} onChange={setHeaders} />
    </FormDialog>
  );
}

interface HeaderDraft {
  readonly key: string;
  readonly value: Draft;
}

function HeaderFields({ headers, onChange }: { readonly headers: HeaderDraft[]; readonly onChange: (headers: HeaderDraft[]) => void }) {
  return (
    <>
      {headers.slice(0, EDITED_HEADERS_MAX).map((header, at) => (
        <div class="draft" key={at}>
          <TextField
            label={`Header ${at + 1}`}
            value={header.key}
            onChange={(key) => onChange(headers.with(at, { ...header, key }))}
          />
          <DraftField
            label={`Value ${at + 1}`}
            rows={1}
            value={header.value}
            onChange={(value) => onChange(headers.with(at, { ...header, value }))}
          />
          <Button
            kind="quiet"
            label={`Remove header ${at + 1}`}
            onClick={() => onChange(headers.toSpliced(at, 1))}
          >
            Remove
          </Button>
        </div>
      ))}
      {headers.length > EDITED_HEADERS_MAX && <p class="hint">The other headers are sent unchanged.</p>}
      <div class="row">
        <Button
          disabled={headers.length >= EDITED_HEADERS_MAX}
          onClick={() => onChange([...headers, { key: "", value: EMPTY }])}
        >
          Add header
        </Button>
        <span class="hint">A null value is a tombstone. The record gets the current time.</span>
      </div>
    </>
  );
}

interface DraftProps {
  readonly label: string;
  readonly rows: number;
  readonly placeholder?: string;
  readonly subject?: Subject | undefined;
  readonly original?: Payload | null | undefined;
  readonly value: Draft;
  readonly onChange: (value: Draft) => void;
}

function DraftField({ value, onChange, subject, original, ...area }: DraftProps) {
  const format = formatOf(value, subject);
  const isNull = format === "null";
  const hint = format === "schema" && subject &&
    `Enter JSON. It is encoded with version ${subject.latest.version} of ${subject.subject} (${FORMAT_NAMES[subject.latest.schemaType]}).`;
  const choose = (next: typeof format) => {
    const json = original?.decoded?.json;
    // An unchanged record switches between its bytes and its decoded JSON.
    const isUnchanged = json && [json, draftOf(original).data].includes(value.data);
    onChange({
      format: next,
      data: isUnchanged && next === "schema" ? json : isUnchanged && next === "hex" ? hexOf(original) : value.data,
    });
  };
  return (
    <div class="draft bytes">
      <TextArea
        {...area}
        hint={hint}
        disabled={isNull}
        value={isNull ? "" : value.data}
        onChange={(data) => onChange({ ...value, data })}
      />
      <Select
        label={`${area.label} format`}
        options={subject || format === "schema" ? WITH_SCHEMA : FORMATS}
        value={format}
        onChange={choose}
      />
    </div>
  );
}
