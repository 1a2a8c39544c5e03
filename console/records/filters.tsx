/** The fields above the list of records. Their values are parameters of the URL. */
import { useEffect, useState } from "preact/hooks";
import { Button, Checkbox, param, type Query, Select, setParams, TextField, timeFromInput, timeToInput, zoneName } from "../ui/mod.ts";
import type { ShownRecord } from "./bytes.ts";
import { FilterField } from "./filter_field.tsx";

const TYPING_MS = 250;

const MODES = [["", "Text"], ["regex", "Regular expression"]] as const;
const EXAMPLES = { "": "Any text", regex: "(?i)refund(ed)?" };
const PARTS = [["", "Everywhere"], ["key", "Key"], ["value", "Value"], ["headers", "Headers"]] as const;
const ORDERS = [["", "Newest first"], ["oldest", "Oldest first"]] as const;

const bind = <T extends string>(name: string) => ({ value: param(name) as T, onChange: (value: T) => setParams({ [name]: value }) });
const mode = () => MODES.find(([name]) => name === param("mode"))?.[0] ?? "";

/** Returns the parameters of the API that a search and a tail share. */
export const filterQuery = (): Query => ({
  [mode() || "contains"]: param("q").trim(),
  in: param("q").trim() && param("in"),
  filter: param("filter"),
  key: param("key"),
  partitions: param("partitions").replace(/\s/g, ""),
  isolation: param("isolation"),
});

/** Returns the parameters that choose where a search begins and ends. */
export const rangeQuery = (): Query => Object.fromEntries(["order", "offset", "since", "until"].map((name) => [name, param(name)]));

export const NO_RANGE = { order: null, offset: null, since: null, until: null };
const NO_MORE_FILTERS = { ...NO_RANGE, partitions: null, isolation: null, mode: null, in: null };
export const NO_FILTERS = { ...NO_MORE_FILTERS, q: null, filter: null, key: null };

/** Like `bind`, but changes the URL only after a pause in the typing. */
function useTyped(name: string) {
  const [value, onChange] = useState(param(name));
  useEffect(() => onChange(param(name)), [param(name)]);
  useEffect(() => {
    if (value === param(name)) return;
    const timer = setTimeout(() => setParams({ [name]: value }), TYPING_MS);
    return () => clearTimeout(timer);
  }, [value]);
  return { value, onChange };
}

interface FiltersProps {
  readonly partitionCount: number;
  readonly isLive: boolean;
  readonly sample: readonly ShownRecord[];
}

export function Filters({ partitionCount, isLive, sample }: FiltersProps) {
  const [term, partitions, offset] = [useTyped("q"), useTyped("partitions"), useTyped("offset")];
  const hasMore = Object.keys(NO_MORE_FILTERS).some((name) => param(name) !== "");
  const [isExpanded, setExpanded] = useState(hasMore);
  useEffect(() => void (hasMore && setExpanded(true)), [hasMore]);
  // A hidden filter must not stay in effect.
  const toggle = () => {
    if (isExpanded) setParams(NO_MORE_FILTERS);
    setExpanded(!isExpanded);
  };
  return (
    <div class="record-filters" role="search" aria-label="Records">
      <div class="toolbar">
        <TextField label="Search" type="search" placeholder={EXAMPLES[mode()]} {...term} />
        <FilterField sample={sample} />
        <Button kind="quiet" onClick={toggle}>{isExpanded ? "Fewer filters" : "Time, offset, partition…"}</Button>
      </div>
      {isExpanded && (
        <div class="toolbar more-filters">
          <Select label="Search for" options={MODES} {...bind("mode")} />
          <Select label="Search in" options={PARTS} {...bind("in")} />
          <Select label="Order" options={ORDERS} disabled={isLive} {...bind("order")} />
          <TextField label="Partitions" placeholder={partitionCount === 1 ? "0" : `0-${partitionCount - 1}`} {...partitions} />
          <TextField label="Start at offset" type="number" min={0} disabled={isLive} {...offset} />
          <TimeField label="From" name="since" disabled={isLive} />
          <TimeField label="Before" name="until" disabled={isLive} />
          <Checkbox
            label="Only committed"
            value={param("isolation") !== ""}
            onChange={(isOn) => setParams({ isolation: isOn ? "read_committed" : null })}
          />
        </div>
      )}
    </div>
  );
}

function TimeField({ label, name, disabled }: { readonly label: string; readonly name: string; readonly disabled: boolean }) {
  const fromUrl = /^\d{1,14}$/.test(param(name)) ? timeToInput(Number(param(name))).slice(0, 19) : "";
  // A year that is being typed is not yet a valid time.
  const [text, setText] = useState(fromUrl);
  useEffect(() => setText(fromUrl), [fromUrl]);
  const change = (typed: string) => {
    setText(typed);
    if (typed === "" || timeFromInput(typed) >= 0) setParams({ [name]: typed && timeFromInput(typed) });
  };
  return <TextField label={`${label} (${zoneName()})`} type="datetime-local" step={1} disabled={disabled} value={text} onChange={change} />;
}
