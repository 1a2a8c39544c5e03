/** The field for a filter in CEL. The node checks the filter, and says where it is wrong. */
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { ApiError, Button, Dialog, DialogButton, Notice, param, setParams, TextField } from "../ui/mod.ts";
import type { ShownRecord } from "./bytes.ts";
import { pathText } from "./fields/path.ts";
import { surveyFields } from "./fields/survey.ts";
import { FILTER_EXAMPLES } from "./fields/condition.ts";

const SUGGESTIONS_MAX = 20;

/** Applies the filter on Enter, because a filter that is half typed is wrong. @param sample records whose fields it suggests. */
export function FilterField({ sample }: { readonly sample: readonly ShownRecord[] }) {
  const applied = param("filter");
  const [text, setText] = useState(applied);
  useLayoutEffect(() => setText(applied), [applied]);
  const paths = useMemo(() => surveyFields(sample).map(({ path }) => pathText(path)), [sample]);
  const [, before = "", word] = /^(|.*(?:&&|\|\||[(!])\s*)([\w.]+)$/.exec(text) ?? [];
  const completions = word ? paths.filter((path) => path.startsWith(word) && path !== word) : [];
  const change = (typed: string) => {
    setText(typed);
    if (typed === "") setParams({ filter: null });
  };
  const apply = (event: Event) => {
    event.preventDefault();
    setParams({ filter: text.trim() });
  };
  return (
    <form class="filter-field" onSubmit={apply}>
      <TextField
        label="Filter"
        type="search"
        placeholder={`For example: ${FILTER_EXAMPLES[0][1]}`}
        suggestions={completions.slice(0, SUGGESTIONS_MAX).map((path) => before + path)}
        value={text}
        onChange={change}
      />
      {text.trim() === applied.trim()
        ? <DialogButton kind="quiet" dialog={(close) => <Examples onClose={close} />}>Examples</DialogButton>
        : <Button type="submit" kind="primary">Apply</Button>}
    </form>
  );
}

function Examples({ onClose }: { readonly onClose: () => void }) {
  return (
    <Dialog title="Examples of filters" isWide onClose={onClose}>
      <div class="stack">
        <p>Filters use CEL, the Common Expression Language. To write one without typing, open a record and click a field.</p>
        <dl class="pairs">
          {FILTER_EXAMPLES.map(([purpose, filter]) => (
            <div key={purpose}>
              <dt>{purpose}</dt>
              <dd class="mono">{filter}</dd>
            </div>
          ))}
        </dl>
        <div class="actions">
          <Button kind="primary" onClick={onClose}>Close</Button>
        </div>
      </div>
    </Dialog>
  );
}

/** Shows why a search has failed. Repeats a wrong filter, and marks the place. */
export function SearchError({ error }: { readonly error: Error }) {
  const span = error instanceof ApiError ? error.errors?.find(({ path }) => path === "filter")?.span : undefined;
  const filter = param("filter");
  return (
    <Notice tone="bad">
      {span && (
        <code class="wrong-filter">
          {filter.slice(0, span.start)}
          <mark>{filter.slice(span.start, span.end) || "\u00a0"}</mark>
          {filter.slice(span.end)}
        </code>
      )}
      {error.message}
    </Notice>
  );
}
