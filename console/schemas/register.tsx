/** The dialog that checks a schema, and then registers it as a new subject or as a new version. */
import { useState } from "preact/hooks";
import {
  api,
  apiList,
  Await,
  Button,
  Dialog,
  DialogButton,
  FormDialog,
  may,
  navigate,
  Notice,
  type Responses,
  Select,
  TextArea,
  TextField,
  useData,
  useForm,
} from "../ui/mod.ts";
import { FORMAT_NAMES, schemaLink, type Subject, textOf, type Version } from "./model.ts";

type Draft = Pick<Version, "schemaType" | "schema" | "references"> & { readonly subject: string };
type Reference = Draft["references"][number];

const EMPTY: Draft = { subject: "", schemaType: "AVRO", schema: "", references: [] };
const FORMATS = Object.entries(FORMAT_NAMES) as [Draft["schemaType"], string][];
const EXAMPLES = {
  AVRO: { schema: '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}', reference: "com.example.Item" },
  JSON: { schema: '{"type": "object", "properties": {"id": {"type": "integer"}}}', reference: "item.json" },
  PROTOBUF: { schema: 'syntax = "proto3";\nmessage Order { int64 id = 1; }', reference: "item.proto" },
};

/** Returns the topic whose ACLs cover a subject. */
const topicOfSubject = (subject: string): string => subject.replace(/^:\.[^:]*:/, "").replace(/(?<=.)-(?:key|value)$/, "");
const mayRegister = (subject: string | undefined): boolean => may("write", "topic", subject && topicOfSubject(subject));

/** A user who may not register a schema can still check one. @param base the subject whose latest version the user edits. */
export function RegisterButton({ base }: { readonly base?: Subject }) {
  const title = mayRegister(base?.subject) ? base ? "New version" : "Register schema" : "Check schema";
  return <DialogButton kind="primary" dialog={(close) => <Register title={title} base={base} onClose={close} />}>{title}</DialogButton>;
}

interface Props {
  readonly title: string;
  readonly base: Subject | undefined;
  readonly onClose: () => void;
}

async function draftOf({ subject, latest }: Subject, signal: AbortSignal): Promise<Draft> {
  const version = await api<Version>("GET", ["subjects", subject, "versions", latest.version], { signal });
  return { subject, schemaType: version.schemaType, schema: textOf(version), references: version.references };
}

function Register(props: Props) {
  const load = async (signal: AbortSignal) => ({
    initial: props.base ? await draftOf(props.base, signal) : EMPTY,
    subjects: await apiList(["subjects"], (page: Responses.SubjectPage) => page.subjects, { signal }),
  });
  const loaded = useData(load, [], null);
  if (loaded.data) return <Editor {...props} {...loaded.data} />;
  return (
    <Dialog title={props.title} onClose={props.onClose} isWide>
      <Await loaded={loaded}>{() => null}</Await>
      <Button onClick={props.onClose}>Close</Button>
    </Dialog>
  );
}

function Editor({ title, base, initial, subjects, onClose }: Props & { readonly initial: Draft; readonly subjects: readonly Subject[] }) {
  const [draft, bind] = useForm(initial);
  const [checked, setChecked] = useState<{ readonly draft: Draft; readonly result: Responses.SchemaCompatibility } | null>(null);
  const { subject: typed, ...body } = draft;
  const subject = base?.subject ?? typed.trim();
  const result = checked?.draft === draft ? checked.result : null;
  const check = async () => {
    setChecked({ draft, result: await api("POST", ["subjects", subject, "compatibility"], { body }) });
    return false as const;
  };
  const register = async () => {
    const added = await api<Responses.RegisteredSchema>("POST", ["subjects", subject, "versions"], { body });
    navigate(schemaLink(added.subject, added.version));
    return `The schema is version ${added.version}, with id ${added.id}`;
  };
  const isReady = result?.isCompatible && mayRegister(subject);
  const step = isReady ? { action: "Register", onSubmit: register } : { action: "Check compatibility", onSubmit: check };
  const example = EXAMPLES[draft.schemaType];
  return (
    <FormDialog title={title} {...step} canSubmit={subject !== "" && draft.schema.trim() !== ""} onClose={onClose} isWide>
      <div class="grid">
        <TextField
          label="Subject"
          placeholder="TOPIC-value or TOPIC-key"
          disabled={base !== undefined}
          suggestions={subjects.map(({ subject }) => subject)}
          {...bind("subject")}
        />
        <Select label="Format" options={FORMATS} {...bind("schemaType")} />
      </div>
      <TextArea label="Schema" rows={12} placeholder={example.schema} {...bind("schema")} />
      <References subjects={subjects} example={example.reference} {...bind("references")} />
      {result && <Result {...result} />}
      {result?.isCompatible && !isReady && (
        <p class="hint">
          To register it, you need the permission "write" on topic {topicOfSubject(subject)}, and a node that is not read-only.
        </p>
      )}
    </FormDialog>
  );
}

interface ReferencesProps {
  readonly subjects: readonly Subject[];
  readonly example: string;
  readonly value: readonly Reference[];
  readonly onChange: (value: readonly Reference[]) => void;
}

function References({ subjects, example, value, onChange }: ReferencesProps) {
  const latest = new Map(subjects.map(({ subject, latest }) => [subject, latest.version]));
  return (
    <>
      {value.map((reference, at) => {
        const change = (fields: Partial<Reference>) => onChange(value.with(at, { ...reference, ...fields }));
        return (
          <div key={at} class="reference" role="group" aria-label={`Reference ${at + 1}`}>
            <TextField
              label="Name in the schema"
              required
              placeholder={example}
              value={reference.name}
              onChange={(name) => change({ name })}
            />
            <TextField
              label="Referenced subject"
              required
              suggestions={[...latest.keys()]}
              value={reference.subject}
              onChange={(subject) => change({ subject, version: latest.get(subject) ?? reference.version })}
            />
            <TextField
              label="Version"
              type="number"
              required
              min={1}
              value={String(reference.version || "")}
              onChange={(version) => change({ version: Number(version) })}
            />
            <Button onClick={() => onChange(value.toSpliced(at, 1))}>Remove</Button>
          </div>
        );
      })}
      <div>
        <Button onClick={() => onChange([...value, { name: "", subject: "", version: 1 }])}>Add reference</Button>
      </div>
    </>
  );
}

function Result({ isCompatible, isNewSubject, compatibilityLevel, problems }: Responses.SchemaCompatibility) {
  if (isCompatible && isNewSubject) {
    return (
      <Notice tone="good">
        <strong>Valid.</strong> The subject is new.
      </Notice>
    );
  }
  return (
    <Notice tone={isCompatible ? "good" : "bad"}>
      <strong>{isCompatible ? "Compatible" : "Cannot be registered"}.</strong>{" "}
      {!isNewSubject && `The level of the subject is ${compatibilityLevel}.`}
      {!isCompatible && <ul class="schema-problems">{problems.map((problem) => <li key={problem}>{problem}</li>)}</ul>}
    </Notice>
  );
}
