/** The dialog that chooses the columns, and how keys and values are decoded. */
import { useMemo, useState } from "preact/hooks";
import { Button, Checkbox, Dialog, plural, type Responses, Select, TextField } from "../ui/mod.ts";
import type { ShownRecord } from "./bytes.ts";
import { pathText } from "./fields/path.ts";
import { type SurveyedField, surveyFields } from "./fields/survey.ts";
import { excerpt } from "./marks.tsx";
import { choose, chosen, type ColumnChoice } from "./view.ts";

const EXAMPLE_LENGTH = 40;

const DECODERS: Readonly<Record<Responses.RecordDecoder | "", string>> = {
  "": "Automatic",
  int16: "Java Short",
  int32: "Java Integer",
  int64: "Java Long",
  float: "Java Float",
  double: "Java Double",
  uuid: "UUID",
  msgpack: "MessagePack",
  cbor: "CBOR",
};

export function DecoderSelect({ topic, part }: { readonly topic: string; readonly part: "key" | "value" }) {
  return (
    <Select
      label={`Read ${part}s as`}
      options={Object.entries(DECODERS)}
      value={chosen(topic, `${part}Decoder`)}
      onChange={(decoder) => choose(topic, `${part}Decoder`, decoder)}
    />
  );
}

interface ColumnsProps {
  readonly topic: string;
  readonly records: readonly ShownRecord[];
  readonly columns: ColumnChoice;
  readonly onClose: () => void;
}

export function ColumnsDialog({ topic, records, columns, onClose }: ColumnsProps) {
  const [wanted, setWanted] = useState("");
  // The rows stay in their places while the user ticks them, and while a tail runs.
  const fields = useMemo(() => {
    const shown = columns.paths.map((path): SurveyedField => ({ path, samples: [], distinctCount: 0 }));
    const differingFirst = surveyFields(records).sort((a, b) => Number(b.distinctCount > 1) - Number(a.distinctCount > 1));
    return new Map([...shown, ...differingFirst].map((field) => [pathText(field.path), field]));
  }, [columns.sample, records.length > 0]);
  return (
    <Dialog title="Columns and formats" isWide onClose={onClose}>
      <div class="stack">
        <div class="fields">
          <TextField label="Find a field" value={wanted} onChange={setWanted} />
          <DecoderSelect topic={topic} part="key" />
          <DecoderSelect topic={topic} part="value" />
        </div>
        <ul class="field-list">
          {[...fields].filter(([text]) => text.toLowerCase().includes(wanted.toLowerCase())).map(([text, field]) => (
            <li key={text}>
              <Checkbox label={text} value={columns.has(field.path)} onChange={() => columns.toggle(field.path)} />
              <bdi class="hint">{summaryOf(field)}</bdi>
            </li>
          ))}
        </ul>
        <div class="actions">
          <Button onClick={columns.reset}>Use the proposed columns</Button>
          <Button kind="primary" onClick={onClose}>Done</Button>
        </div>
      </div>
    </Dialog>
  );
}

function summaryOf({ samples, distinctCount }: SurveyedField): string {
  if (distinctCount === 0) return "";
  const example = excerpt(samples.find(Boolean)!.text, EXAMPLE_LENGTH);
  return distinctCount === 1 ? `only ${example}` : `${plural(distinctCount, "value")}, such as ${example}`;
}
