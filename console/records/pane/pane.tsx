/** The pane that shows one record beside the list. */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Await, Button, copy, href, may, navigate, Notice, param, type Query, setParams } from "../../ui/mod.ts";
import { base64Of, idOf, placeOf, type ShownRecord } from "../bytes.ts";
import { ProduceDialog } from "../produce.tsx";
import { useRecord } from "../reading.ts";
import { choicesOf, type ColumnChoice } from "../view.ts";
import { Comparison } from "./comparison.tsx";
import { Details } from "./details.tsx";

interface PaneProps {
  readonly topic: string;
  /** Partition and offset, such as `2:1042`. The record need not be in the list. */
  readonly id: string;
  readonly records: readonly ShownRecord[];
  /** In the history of a key, the record before each one. */
  readonly predecessors: ReadonlyMap<ShownRecord, ShownRecord>;
  readonly columns: ColumnChoice;
  /** Called when the user steps to the last record of the list. */
  readonly onEnd: () => void;
  readonly onSent: () => void;
}

const LATER_NEIGHBOURS = 5;
/** The limit of the parameter `key` in the API. */
const KEY_BYTES_MAX = 4096;

const close = () => setParams({ record: null, compare: null });

export function RecordPane({ topic, id, records, predecessors, columns, onEnd, onSent }: PaneProps) {
  const loaded = useRecord(topic, id, records);
  const at = records.findIndex((record) => idOf(record) === id);
  const step = (rows: number) => {
    if (records[at + rows]) setParams({ record: idOf(records[at + rows]!) });
    if (at + rows >= records.length - 1) onEnd();
  };
  const pane = usePaneKeys(step);
  useLayoutEffect(() => void pane.current!.firstElementChild!.scrollIntoView({ block: "nearest" }), [id]);
  const predecessor = predecessors.get(records[at]!);
  const comparedId = param("compare") || predecessor && idOf(predecessor);
  return (
    <section class="record-pane" aria-label="Record" ref={pane} tabIndex={-1}>
      <div class="pane-head">
        <h2>Offset {placeOf(id)}</h2>
        <div class="actions">
          <Button label="Previous record" title="Previous record (K or ↑)" disabled={at <= 0} onClick={() => step(-1)}>↑</Button>
          <Button label="Next record" title="Next record (J or ↓)" disabled={at + 1 === records.length} onClick={() => step(1)}>↓</Button>
          <Button label="Close" title="Close (Esc)" onClick={close}>✕</Button>
        </div>
      </div>
      <div class="pane-body stack">
        <Await loaded={loaded}>
          {(record) => (
            <>
              <RecordActions topic={topic} record={record} onSent={onSent} />
              {comparedId === id && <Notice tone="accent">Choose another record in the list, to compare it with this one.</Notice>}
              {comparedId && comparedId !== id && <Comparison topic={topic} fromId={comparedId} to={record} records={records} />}
              <Details topic={topic} record={record} columns={columns} />
            </>
          )}
        </Await>
      </div>
    </section>
  );
}

function RecordActions({ topic, record, onSent }: { readonly topic: string; readonly record: ShownRecord; readonly onSent: () => void }) {
  const [isSending, setSending] = useState(false);
  const linkWith = (query: Query) => href(["topics", topic, "records"], { ...choicesOf(topic), ...query, record: idOf(record) });
  const key = record.key && record.key.sizeBytes <= KEY_BYTES_MAX && base64Of(record.key);
  const around = { partitions: record.partition, offset: record.offset + LATER_NEIGHBOURS };
  const isComparing = param("compare") !== "";
  return (
    <div class="row">
      {key && key !== param("key") && <Button onClick={() => navigate(linkWith({ key }))}>History of key</Button>}
      <Button onClick={() => setParams({ compare: isComparing ? null : idOf(record) })}>
        {isComparing ? "Stop comparing" : "Compare"}
      </Button>
      <Button onClick={() => navigate(linkWith(around))}>Neighbours</Button>
      <Button label="Copy link" title="Copy link" onClick={() => copy(new URL(linkWith({}), location.href).href)}>Link</Button>
      {!record.truncated && may("write", "topic") && <Button onClick={() => setSending(true)}>Send again</Button>}
      {isSending && <ProduceDialog topic={topic} original={record} onSent={onSent} onClose={() => setSending(false)} />}
    </div>
  );
}

const STEPS: Readonly<Record<string, number>> = { j: 1, ArrowDown: 1, k: -1, ArrowUp: -1 };

/** Moves the focus into the pane while it is open, and handles its keys. Returns the reference for its element. */
function usePaneKeys(step: (rows: number) => void) {
  const pane = useRef<HTMLElement>(null);
  const rowLink = useRef<HTMLElement | null>(null);
  useLayoutEffect(() => void (rowLink.current = document.querySelector("tr.selected a")));
  useLayoutEffect(() => {
    pane.current!.focus({ preventScroll: true });
    // Once the pane is gone, a phone also scrolls back to the row.
    return () => queueMicrotask(() => rowLink.current?.focus());
  }, []);
  useLayoutEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      const isForOthers = event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey ||
        (event.target as Element).matches("input, textarea, select, pre") || document.querySelector("dialog[open], :popover-open") !== null;
      const rows = STEPS[event.key];
      if (isForOthers || rows === undefined && event.key !== "Escape") return;
      event.preventDefault();
      if (rows === undefined) close();
      else step(rows);
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  });
  return pane;
}
