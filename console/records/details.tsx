/** The dialog that shows one record. */
import { useMemo, useState } from "preact/hooks";
import { schemaLink } from "../schemas/model.ts";
import {
  Await,
  Button,
  copy,
  Dialog,
  Facts,
  formatBytes,
  formatTime,
  href,
  may,
  Name,
  Notice,
  param,
  Section,
  setParams,
  useData,
} from "../ui/mod.ts";
import { type Decoded, hexDump, hexOf, looseText, type Payload, prettyJson, readableText, type ShownRecord } from "./bytes.ts";
import { ProduceDialog } from "./produce.tsx";
import { loadRecord } from "./reading.ts";

const HEADERS_MAX = 100;

/** @param id partition and offset, such as `2:1042`. */
export function RecordDialog({ topic, id, onSent }: { readonly topic: string; readonly id: string; readonly onSent: () => void }) {
  const [partition = NaN, offset = NaN] = id.split(":").map(Number);
  const loaded = useData((signal) => loadRecord(topic, partition, offset, signal), [topic, id], null);
  const [isSending, setSending] = useState(false);
  const close = () => setParams({ record: null });
  const record = loaded.data;
  if (isSending && record) return <ProduceDialog topic={topic} original={record} onSent={onSent} onClose={close} />;
  const link = new URL(href(["topics", topic, "records"], { record: id }), location.href).href;
  return (
    <Dialog title={`Offset ${offset} of partition ${partition}`} isWide onClose={close}>
      <div class="stack">
        <Await loaded={loaded}>{(record) => <Details record={record} />}</Await>
        <div class="actions record-actions">
          <Button onClick={() => copy(link)}>Copy link</Button>
          {record && !record.truncated && may("write", "topic") && <Button onClick={() => setSending(true)}>Send again</Button>}
          <Button kind="primary" onClick={close}>Close</Button>
        </div>
      </div>
    </Dialog>
  );
}

function Details({ record }: { readonly record: ShownRecord }) {
  const { timestamp, timestampType, headers } = record;
  return (
    <>
      <Facts
        facts={{
          Time: formatTime(timestamp, { withMs: true }),
          Timestamp: `${timestamp}, set by the ${timestampType === "create" ? "producer" : "broker"}`,
          "Key size": formatBytes(record.key?.sizeBytes),
          "Value size": formatBytes(record.value?.sizeBytes),
        }}
      />
      {record.truncated && (
        <Notice tone="warning">
          Only the first MiB is shown. Read all of it with <code>barnabas consume</code>.
        </Notice>
      )}
      <Content title="Key" payload={record.key} ifNull="The record has no key." />
      <Content title="Value" payload={record.value} ifNull="The value is null: the record is a tombstone." />
      {headers.length > 0 && (
        <Section title={headers.length > HEADERS_MAX ? `First ${HEADERS_MAX} of ${headers.length} headers` : "Headers"}>
          <dl class="record-headers mono">
            {headers.slice(0, HEADERS_MAX).map(({ key, value }, at) => (
              <div key={at}>
                <dt>{key}</dt>
                <dd>{value === null ? <i class="muted">null</i> : readableText(value) ?? `0x${hexOf(value)}`}</dd>
              </div>
            ))}
          </dl>
        </Section>
      )}
    </>
  );
}

function SchemaNote({ schemaId, subject, version, problem, truncated }: Decoded) {
  return (
    <p class="hint">
      {problem === null ? "Decoded" : "Not decoded"} with schema {schemaId}
      {subject !== null && (
        <>
          {" ("}
          <a href={schemaLink(subject, version)}>
            <Name>{subject}</Name>, version {version}
          </a>)
        </>
      )}
      {problem !== null && `: ${problem}`}
      {truncated && ". Only the first MiB of the JSON is shown"}
    </p>
  );
}

function Content({ title, payload, ifNull }: { readonly title: string; readonly payload: Payload | null; readonly ifNull: string }) {
  const name = `${title.toLowerCase()}As`;
  const text = useMemo(() => payload && readableText(payload), [payload]);
  const json = useMemo(() => {
    const decoded = payload?.decoded?.json;
    return decoded ? prettyJson(decoded) ?? decoded : text !== null && /^\s*[[{]/.test(text) ? prettyJson(text) : null;
  }, [payload]);
  const views = json === null ? ["Text", "Hex"] : ["JSON", "Text", "Hex"];
  const view = views.find((one) => one === param(name)) ?? ((json ?? text) === null ? "Hex" : views[0]);
  const shown = useMemo(() => payload && (view === "Hex" ? hexDump(payload) : view === "JSON" ? json : looseText(payload)), [
    payload,
    view,
  ]);
  if (payload === null) {
    return (
      <Section title={title}>
        <p class="muted">{ifNull}</p>
      </Section>
    );
  }
  const actions = (
    <>
      <div class="switch" role="group" aria-label={`Format of the ${title.toLowerCase()}`}>
        {views.map((one) => (
          <button key={one} type="button" aria-pressed={one === view} onClick={() => setParams({ [name]: one })}>{one}</button>
        ))}
      </div>
      <Button label={`Copy ${title.toLowerCase()}`} onClick={() => copy(view === "Hex" ? hexOf(payload) : shown!)}>Copy</Button>
    </>
  );
  return (
    <Section title={title} actions={actions}>
      <pre class={`record-content ${view === "Hex" ? "hex" : ""}`} tabIndex={0}>{shown || <i class="muted">empty</i>}</pre>
      {payload.decoded && <SchemaNote {...payload.decoded} />}
    </Section>
  );
}
