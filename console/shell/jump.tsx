/** The dialog that finds a view, a topic or a group by its name. */
import { useState } from "preact/hooks";
import { AREAS } from "../areas.ts";
import { apiList, Dialog, href, Name, navigate, Notice, type Responses, useData } from "../ui/mod.ts";

const RESULTS_MAX = 10;

interface Target {
  readonly kind: string;
  readonly name: string;
  readonly link: string;
}

function useTargets<Page>(list: "topics" | "groups", kind: string, namesOf: (page: Page) => readonly string[]) {
  const targetOf = (name: string): Target => ({ kind, name, link: href([list, name]) });
  return useData(async (signal) => (await apiList([list], namesOf, { signal })).map(targetOf), [], null);
}

export function Jump({ onClose }: { readonly onClose: () => void }) {
  const [text, setText] = useState("");
  const [chosen, setChosen] = useState(0);
  const lists = [
    useTargets("topics", "Topic", ({ topics }: Responses.TopicPage) => topics.map(({ name }) => name)),
    useTargets("groups", "Group", ({ groups }: Responses.GroupPage) => groups.map(({ groupId }) => groupId)),
  ];
  const views = AREAS.filter(({ isOffered }) => isOffered?.() ?? true)
    .map(({ segment, label }): Target => ({ kind: "View", name: label, link: href([segment]) }));
  const results = bestMatches([...views, ...lists.flatMap(({ data }) => data ?? [])], text.trim().toLowerCase());
  const error = lists.find(({ error }) => error)?.error;
  const open = ({ link }: Target) => {
    onClose();
    navigate(link);
  };
  const onKey = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: results.length - 1, Enter: 0 }[event.key];
    if (step === undefined || results.length === 0) return;
    event.preventDefault();
    if (event.key === "Enter") open(results[chosen] ?? results[0]!);
    else setChosen((chosen + step) % results.length);
  };
  const onInput = (value: string) => {
    setText(value);
    setChosen(0);
  };
  return (
    <Dialog title="Go to" onClose={onClose}>
      <div class="stack targets">
        <input
          type="text"
          role="combobox"
          aria-label="Topic, group or view"
          placeholder="Topic, group or view"
          aria-expanded={results.length > 0}
          aria-controls="targets"
          aria-activedescendant={results.length > 0 ? `target-${chosen}` : undefined}
          value={text}
          onInput={(event) => onInput(event.currentTarget.value)}
          onKeyDown={onKey}
        />
        <div id="targets" role="listbox" aria-label="Results" hidden={results.length === 0}>
          {results.map((target, at) => (
            <div
              key={target.link}
              id={`target-${at}`}
              role="option"
              aria-selected={at === chosen}
              onClick={() => open(target)}
            >
              <Name>{target.name}</Name>
              <span class="hint">{target.kind}</span>
            </div>
          ))}
        </div>
        {results.length === 0 && <p class="muted">{lists.every(({ data }) => data) || error ? "Nothing has this name." : "Loading…"}</p>}
        {error && <Notice tone="warning">The results are incomplete. {error.message}</Notice>}
        <button type="button" class="button" onClick={onClose}>Close</button>
      </div>
    </Dialog>
  );
}

/** Puts an equal name first, and then the names that start with the text. */
function bestMatches(targets: readonly Target[], text: string): Target[] {
  const rank = ({ name }: Target) => name.toLowerCase() === text ? 0 : name.toLowerCase().startsWith(text) ? 1 : 2;
  return targets.filter(({ name }) => name.toLowerCase().includes(text)).sort((a, b) => rank(a) - rank(b)).slice(0, RESULTS_MAX);
}
