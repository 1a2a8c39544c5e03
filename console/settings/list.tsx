/** A searchable list of settings, with the changed ones first. */
import { Checkbox, Empty, param, SearchBox, setParams } from "../ui/mod.ts";
import { type Scope, type Setting, SettingRow } from "./setting.tsx";

export function SettingList({ settings, scope }: { readonly settings: readonly Setting[]; readonly scope: Scope }) {
  const [search, showsAll] = [param("q").trim().toLowerCase(), param("all") !== ""];
  const rank = ({ source }: Setting) => source === scope.source ? 0 : source === "default" ? 2 : 1;
  // For Kafka's tools, the node reports some defaults as if they were set for the cluster.
  const isDefault = ({ value, source, synonyms }: Setting) =>
    source === "dynamic-default-broker" && source !== scope.source && value === synonyms.find(({ source }) => source === "default")?.value;
  const shown = settings
    .map((setting) => isDefault(setting) ? { ...setting, source: "default" } : setting)
    .filter(({ noEffect, source }) => showsAll || search !== "" || noEffect === null || source !== "default")
    .filter(({ name, documentation }) => `${name} ${documentation}`.toLowerCase().includes(search))
    .sort((a, b) => rank(a) - rank(b));
  return (
    <>
      <div class="row">
        <SearchBox label="Search settings" />
        <Checkbox label="Settings without effect" value={showsAll} onChange={(isOn) => setParams({ all: isOn || null })} />
      </div>
      {shown.length === 0
        ? <Empty title="No setting matches">Search for a part of its name or its description.</Empty>
        : (
          <ul class="settings" aria-label="Settings">
            {shown.map((setting) => <SettingRow key={setting.name} setting={setting} scope={scope} />)}
          </ul>
        )}
    </>
  );
}
