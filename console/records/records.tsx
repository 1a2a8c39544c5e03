/** The records of a topic: list, search and live tail. */
import { useMemo, useState } from "preact/hooks";
import {
  Badge,
  Button,
  type Column,
  DialogButton,
  Empty,
  formatBytes,
  formatCount,
  formatTime,
  hrefWith,
  Loading,
  may,
  navigate,
  Notice,
  param,
  plural,
  setParams,
  Table,
  zoneName,
} from "../ui/mod.ts";
import { base64Of, hexOf, idOf, type Payload, readableText, type ShownRecord } from "./bytes.ts";
import { RecordDialog } from "./details.tsx";
import { ExportDialog } from "./export_dialog.tsx";
import { filterQuery, Filters, NO_FILTERS, NO_RANGE, rangeQuery } from "./filters.tsx";
import { ProduceDialog } from "./produce.tsx";
import { type Note, type Search, SEARCH_RECORDS_MAX, TAIL_RECORDS_MAX, useSearch, useTail } from "./reading.ts";
import "./records.css";

export function Records(
  { topic }: { readonly topic: { readonly name: string; readonly partitionCount: number; readonly internal: boolean } },
) {
  const { name } = topic;
  const [reloads, setReloads] = useState(0);
  const live = param("live");
  const tail = useTail(name, filterQuery(), live);
  // A search that starts after the tail has begun leaves no gap between their records.
  const search = useSearch(name, { ...filterQuery(), ...live === "" && rangeQuery() }, [reloads, tail.hasBegun]);
  const isTailFull = tail.records.length >= TAIL_RECORDS_MAX;
  const records = useMemo(() => {
    const all = isTailFull ? tail.records : [...tail.records, ...search.records];
    return [...new Map(all.map((record) => [idOf(record), record])).values()];
  }, [tail.records, search.records]);
  const reload = () => live === "" && setReloads(reloads + 1);
  return (
    <div class="stack">
      <Filters partitionCount={topic.partitionCount} isLive={live !== ""} />
      <div class="row">
        {live !== "" && <Badge tone={live !== "on" ? "neutral" : tail.error ? "warning" : "good"}>{liveText(live, tail)}</Badge>}
        {isTailFull
          ? <span class="muted">The latest {plural(TAIL_RECORDS_MAX, "record")}</span>
          : <Status search={search} count={records.length} />}
        <div class="actions">
          {live === "" && <Button onClick={reload}>Refresh</Button>}
          <Button onClick={() => setParams({ ...NO_RANGE, live: live === "on" ? "paused" : "on" })}>
            {live === "" ? "Live tail" : live === "on" ? "Pause" : "Resume"}
          </Button>
          {live !== "" && <Button onClick={() => setParams({ live: null })}>Stop</Button>}
          {records.length > 0 && (
            <DialogButton dialog={(close) => <ExportDialog topic={name} records={records} onClose={close} />}>Export</DialogButton>
          )}
          {!topic.internal && may("write", "topic", name) && (
            <DialogButton kind="primary" dialog={(close) => <ProduceDialog topic={name} onSent={reload} onClose={close} />}>
              Produce
            </DialogButton>
          )}
        </div>
      </div>
      {search.error && <Notice tone="bad">{search.error.message}</Notice>}
      {live === "on" && tail.error && !search.error && <Notice tone="warning">The live tail is interrupted. {tail.error.message}</Notice>}
      <Notes title="Some partitions cannot be read now." notes={tail.hasBegun ? tail.unavailable : search.unavailable} />
      <Notes title="Some records were not searched." notes={[...tail.skipped, ...search.skipped]} />
      <Table
        label="Records"
        rows={records}
        columns={columns()}
        keyOf={idOf}
        empty={<NoRecords search={search} isLive={live === "on"} />}
        onRowClick={(record) => navigate(hrefWith({ record: idOf(record) }))}
        isSelected={(record) => idOf(record) === param("record")}
      />
      {param("record") !== "" && <RecordDialog key={param("record")} topic={name} id={param("record")} onSent={reload} />}
    </div>
  );
}

const liveText = (live: string, { error, hasBegun }: ReturnType<typeof useTail>): string =>
  live !== "on" ? "Paused" : error ? "Interrupted" : hasBegun ? "Live" : "Connecting";

function Status({ search, count }: { readonly search: Search; readonly count: number }) {
  const { searchedOffsets, remainingOffsets, isRunning, cursor, error } = search;
  const total = searchedOffsets + remainingOffsets;
  const isSearch = param("q") !== "";
  const all = search.unavailable.length === 0 ? "all " : "";
  const scope = cursor === null ? `${all}${formatCount(total)}` : `${formatCount(searchedOffsets)} of ${formatCount(total)}`;
  const canContinue = !isRunning && cursor !== null && search.records.length < SEARCH_RECORDS_MAX;
  return (
    <>
      <span class="muted" role="status">{plural(count, "record")}{isSearch && cursor !== undefined && ` found in ${scope} offsets`}</span>
      {isRunning && isSearch && <progress aria-label="Progress of the search" max={total || 1} value={searchedOffsets} />}
      {(canContinue || isRunning && cursor !== undefined) && (
        <Button kind="quiet" onClick={isRunning ? search.cancel : search.more}>
          {isRunning ? "Cancel" : error ? "Try again" : isSearch ? "Continue" : "Load more"}
        </Button>
      )}
    </>
  );
}

function NoRecords({ search, isLive }: { readonly search: Search; readonly isLive: boolean }) {
  if (search.isRunning) return <Loading />;
  if (search.cursor !== null || search.unavailable.length > 0) return null;
  if (search.skipped.length > 0) return <Empty title="No match in the records that were searched">The other records may match.</Empty>;
  if (isLive) return <Empty title="Waiting for records">New records appear here as they arrive.</Empty>;
  if (Object.keys(NO_FILTERS).every((name) => param(name) === "")) {
    return <Empty title="This topic has no records">Produce a record, or start the live tail to wait for one.</Empty>;
  }
  return (
    <Empty title="No record matches" action={<Button onClick={() => setParams(NO_FILTERS)}>Clear filters</Button>}>
      The search is case-sensitive. To ignore the case, use a regular expression that starts with <code>(?i)</code>.
    </Empty>
  );
}

function Notes({ title, notes }: { readonly title: string; readonly notes: readonly Note[] }) {
  if (notes.length === 0) return null;
  const partitions = [...new Set(notes.map(({ partition }) => partition))];
  return (
    <Notice tone="warning">
      <strong>{title}</strong> {notes[0]!.detail} ({partitions.length === 1 ? "partition" : "partitions"} {partitions.join(", ")}).
    </Notice>
  );
}

const columns = (): Column<ShownRecord>[] => [
  {
    label: `Time (${zoneName()})`,
    width: 196,
    isSecondary: true,
    cell: (record) => <a href={hrefWith({ record: idOf(record) })}>{formatTime(record.timestamp, { withMs: true, withZone: false })}</a>,
  },
  { label: "Partition", width: 80, isSecondary: true, isNumeric: true, cell: ({ partition }) => partition },
  { label: "Offset", width: 110, isSecondary: true, isNumeric: true, cell: ({ offset }) => formatCount(offset) },
  { label: "Key", width: 150, cell: ({ key }) => key === null ? <i class="muted">null</i> : <Preview payload={key} /> },
  { label: "Value", cell: ({ value }) => value === null ? <Badge>Tombstone</Badge> : <Preview payload={value} /> },
  { label: "Size", width: 86, isSecondary: true, isNumeric: true, cell: ({ value }) => formatBytes(value?.sizeBytes) },
];

const PREVIEW_LENGTH = 300;
/** Number of characters that stay visible before a match. */
const CONTEXT_LENGTH = 24;

/** Shows the start of a key or value, or the place that matches the search. */
function Preview({ payload }: { readonly payload: Payload }) {
  const text = useMemo(() => payload.decoded?.json ?? readableText(payload), [payload]);
  if (text === null) return <span class="mono muted">0x{hexOf({ ...payload, data: base64Of(payload).slice(0, PREVIEW_LENGTH) })}</span>;
  const term = param("mode") === "" ? param("q").trim() : "";
  const at = term === "" ? -1 : text.indexOf(term);
  if (at < 0) return <bdi class="mono">{text.slice(0, PREVIEW_LENGTH)}</bdi>;
  const before = at > CONTEXT_LENGTH ? `…${text.slice(at - CONTEXT_LENGTH, at)}` : text.slice(0, at);
  return (
    <bdi class="mono">
      {before}
      <mark>{term}</mark>
      {text.slice(at + term.length, at + term.length + PREVIEW_LENGTH)}
    </bdi>
  );
}
