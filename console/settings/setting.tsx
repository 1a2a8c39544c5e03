/** One setting, with the dialogs that change it. */
import { useState } from "preact/hooks";
import { api, type ApiPath, Badge, DialogButton, FormDialog, Notice, Select, TextField } from "../ui/mod.ts";
import { describeSetting, parseSetting, unitsOf } from "./units.ts";

interface Value {
  readonly name: string;
  /** Null if the value is secret or not set. */
  readonly value: string | null;
  readonly source: string;
}

export interface Setting extends Value {
  readonly type: string;
  readonly readOnly: boolean;
  readonly sensitive: boolean;
  /** All levels that define a value. The first one is in effect. */
  readonly synonyms: readonly Value[];
  readonly documentation: string;
  readonly noEffect: string | null;
}

export interface Scope {
  /** Path that accepts changes. */
  readonly path: ApiPath;
  /** Source of the values that were set at this path. */
  readonly source: string;
  readonly mayChange: boolean;
}

interface Props {
  readonly setting: Setting;
  readonly scope: Scope;
}

const SOURCES: Readonly<Record<string, string>> = {
  "topic": "Set for the topic",
  "dynamic-broker": "Set for the node",
  "dynamic-default-broker": "Set for the cluster",
  "static-broker": "Set at start",
  "default": "Default",
};

export function SettingRow({ setting, scope }: Props) {
  const { name, value, source, sensitive, readOnly, documentation } = setting;
  const described = value === null ? sensitive ? "Secret" : "Not set" : value === "" ? "Empty" : describeSetting(name, value);
  return (
    <li>
      <div class="about">
        <b class="mono">{name}</b>
        <div class="hint">{documentation.split(". Accepted: ")[0]}</div>
      </div>
      <div class="value">
        <div>{described ?? value}</div>
        {described !== null && value && <div class="hint mono">{value}</div>}
      </div>
      <div class="source">
        {source === "default"
          ? <span class="muted">Default</span>
          : <Badge tone={source === scope.source ? "accent" : "neutral"}>{SOURCES[source] ?? source}</Badge>}
      </div>
      <div class="change">
        {readOnly && <span class="hint">Needs a restart</span>}
        {scope.mayChange && source === scope.source && (
          <DialogButton kind="quiet" label={`Reset ${name}`} dialog={(close) => <Reset setting={setting} scope={scope} onClose={close} />}>
            Reset
          </DialogButton>
        )}
        {scope.mayChange && !readOnly && (
          <DialogButton kind="quiet" label={`Edit ${name}`} dialog={(close) => <Edit setting={setting} scope={scope} onClose={close} />}>
            Edit
          </DialogButton>
        )}
      </div>
    </li>
  );
}

function Edit({ setting, scope, onClose }: Props & { readonly onClose: () => void }) {
  const { name, type, sensitive, documentation } = setting;
  const [text, setText] = useState(setting.value ?? (type === "boolean" ? "false" : ""));
  const value = sensitive ? text : parseSetting(name, text);
  const units = unitsOf(name).map(([unit]) => unit);
  const submit = async () => {
    await api("PATCH", scope.path, { body: { set: { [name]: value } } });
    return `Changed ${name}`;
  };
  const hint = units.length > 0 &&
    `${value === text.trim() ? describeSetting(name, value) ?? value : value}. You can use the units ${units.join(", ")}.`;
  return (
    <FormDialog title={name} action="Save" onSubmit={submit} onClose={onClose}>
      <p class="muted">{documentation}.</p>
      {type === "boolean"
        ? <Select label="Value" options={[["true", "true"], ["false", "false"]]} value={text} onChange={setText} />
        : <TextField label="Value" type={sensitive ? "password" : "text"} value={text} onChange={setText} hint={hint} />}
      <Loss setting={setting} next={value} />
    </FormDialog>
  );
}

function Reset({ setting, scope, onClose }: Props & { readonly onClose: () => void }) {
  const next = setting.synonyms.find(({ source }) => source !== scope.source);
  const submit = async () => {
    await api("PATCH", scope.path, { body: { remove: [setting.name] } });
    return `Reset ${setting.name}`;
  };
  return (
    <FormDialog title={`Reset ${setting.name}`} action="Reset" onSubmit={submit} onClose={onClose}>
      {next?.value
        ? (
          <p>
            The value will be <b>{describeSetting(next.name, next.value) ?? next.value}</b>, from <code>{next.name}</code>{" "}
            ({SOURCES[next.source]?.toLowerCase()}).
          </p>
        )
        : <p>The value will be removed, so that the default applies.</p>}
      <Loss setting={setting} next={next?.value ?? null} />
    </FormDialog>
  );
}

/** Warns about the settings that decide which records are deleted. */
function Loss({ setting: { name, value }, next }: { readonly setting: Setting; readonly next: string | null }) {
  if (next === value) return null;
  if (/^(log\.)?cleanup\.policy$/.test(name)) {
    return <Notice tone="warning">Records that the new policy does not keep are deleted permanently.</Notice>;
  }
  const isLimit = /^(log\.)?retention\.(ms|bytes)$/.test(name) && next !== "-1";
  return isLimit ? <Notice tone="warning">Records beyond the new limit are deleted permanently.</Notice> : null;
}
