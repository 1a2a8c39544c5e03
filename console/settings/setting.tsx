/** One setting, with the dialogs that change it. */
import { useState } from "preact/hooks";
import { api, type ApiPath, Badge, DialogButton, FormDialog, type Responses, Select, TextField } from "../ui/mod.ts";
import { describeSetting, parseSetting, unitsOf } from "./units.ts";

export type Setting = Responses.Config;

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
    </FormDialog>
  );
}
