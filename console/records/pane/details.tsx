/** The facts, key, value and headers of one record. */
import { useMemo, useState } from "preact/hooks";
import { schemaLink } from "../../schemas/model.ts";
import { Button, copy, formatBytes, formatTime, Name, Notice, param, Section, setParams } from "../../ui/mod.ts";
import {
  base64Of,
  type Decoded,
  hexDump,
  hexOf,
  idOf,
  looseText,
  type Payload,
  prettyJson,
  readableText,
  type ShownRecord,
} from "../bytes.ts";
import { DecoderSelect } from "../columns_dialog.tsx";
import { fieldAt, isComplete, isContainer } from "../fields/field.ts";
import { excerpt, isMarked, SHOWN_LENGTH, TransactionMark } from "../marks.tsx";
import type { ColumnChoice } from "../view.ts";
import { Tree } from "./tree.tsx";

interface DetailsProps {
  readonly topic: string;
  readonly record: ShownRecord;
  readonly columns: ColumnChoice;
}

export function Details(props: DetailsProps) {
  const { record, columns } = props;
  const { timestamp, timestampType, transaction, key, value, headers } = record;
  return (
    <>
      {isMarked(record) && (
        <p>
          <TransactionMark record={record} /> Consumers with <code>read_committed</code>{" "}
          {transaction === "aborted" ? "never get this record." : "get this record only if its transaction commits."}
        </p>
      )}
      {!isComplete(record) && (
        <Notice tone="warning">
          Only the first MiB is shown. Read all of it with <code>barnabas consume</code>.
        </Notice>
      )}
      {value ? <Content {...props} part="value" payload={value} /> : <p class="muted">The value is null: the record is a tombstone.</p>}
      {key ? <Content {...props} part="key" payload={key} /> : <p class="muted">The record has no key.</p>}
      {headers.length > 0 && (
        <Section title="Headers">
          <Tree record={record} part="headers" columns={columns} />
        </Section>
      )}
      <Section title="Time">
        <p>
          {formatTime(timestamp, { withMs: true })} ({timestamp}), set by the {timestampType === "create" ? "producer" : "broker"}
        </p>
      </Section>
    </>
  );
}

function DecodingNote({ schemaId, subject, version, problem }: Decoded) {
  if (schemaId === null) return problem === null ? null : <p class="hint">Not decoded: {problem}</p>;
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
    </p>
  );
}

function Content({ topic, record, columns, part, payload }: DetailsProps & { readonly part: "key" | "value"; readonly payload: Payload }) {
  const field = fieldAt(record, [part])!;
  const json = payload.decoded?.json ?? (isContainer(field) ? field.text : null);
  const isBinary = useMemo(() => readableText(payload) === null, [payload]);
  const views = json === null ? ["Text", "Hex"] : ["JSON", "Text", "Hex"];
  const view = views.find((one) => one === param(`${part}As`)) ?? (json === null && isBinary ? "Hex" : views[0]);
  const copied = () => view === "Hex" ? hexOf(payload) : view === "Text" ? looseText(payload) : prettyJson(json!) ?? json!;
  const offersDecoders = payload.decoded?.schemaId === null || isBinary && json === null;
  const actions = (
    <>
      <span class="hint">{formatBytes(payload.sizeBytes)}</span>
      <div class="switch" role="group" aria-label={`Format of the ${part}`}>
        {views.map((one) => (
          <button key={one} type="button" aria-pressed={one === view} onClick={() => setParams({ [`${part}As`]: one })}>{one}</button>
        ))}
      </div>
      <Button label={`Copy ${part}`} onClick={() => copy(copied())}>Copy</Button>
    </>
  );
  return (
    <Section title={part === "key" ? "Key" : "Value"} actions={actions}>
      {offersDecoders && <DecoderSelect topic={topic} part={part} />}
      {view === "JSON"
        ? <Tree record={record} part={part} columns={columns} />
        : <RawContent key={idOf(record)} payload={payload} isHex={view === "Hex"} />}
      {payload.decoded && <DecodingNote {...payload.decoded} />}
    </Section>
  );
}

function RawContent({ payload, isHex }: { readonly payload: Payload; readonly isHex: boolean }) {
  const [length, setLength] = useState(SHOWN_LENGTH);
  const whole = useMemo(() => isHex ? atob(base64Of(payload)) : looseText(payload), [payload, isHex]);
  const text = useMemo(() => isHex ? hexDump(payload, length) : excerpt(whole, length), [payload, isHex, length]);
  return (
    <>
      <pre class="record-content" tabIndex={0}>{text || <i class="muted">empty</i>}</pre>
      {length < whole.length && <Button kind="quiet" onClick={() => setLength(4 * length)}>Show more</Button>}
    </>
  );
}
