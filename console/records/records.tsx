/** The records of a topic: list, search and live tail. */
import { useMemo, useState } from "preact/hooks";
import {
  Badge,
  Button,
  DialogButton,
  Empty,
  formatCount,
  hrefWith,
  Loading,
  may,
  Name,
  navigate,
  Notice,
  param,
  plural,
  setParams,
  Table,
} from "../ui/mod.ts";
import { idOf, type ShownRecord } from "./bytes.ts";
import { changesColumn, fieldColumns, positionColumns, SIZE_COLUMN } from "./columns.tsx";
import { ColumnsDialog } from "./columns_dialog.tsx";
import { ExportDialog } from "./export_dialog.tsx";
import { predecessorsOf } from "./fields/changes.ts";
import { fieldAt } from "./fields/field.ts";
import { SearchError } from "./filter_field.tsx";
import { filterQuery, Filters, NO_FILTERS, NO_RANGE, rangeQuery } from "./filters.tsx";
import { RecordPane } from "./pane/pane.tsx";
import { ProduceDialog } from "./produce.tsx";
import { type Note, type Search, SEARCH_RECORDS_MAX, TAIL_RECORDS_MAX, useOutcomes, useSearch, useTail } from "./reading.ts";
import { type ColumnChoice, decoderQuery, useChoicesInUrl, useColumnChoice } from "./view.ts";
import "./records.css";

const WARNINGS_MAX = 3;

export function Records(
  { topic }: { readonly topic: { readonly name: string; readonly partitionCount: number; readonly internal: boolean } },
) {
  const { name } = topic;
  useChoicesInUrl(name);
  const listing = useListing(name);
  const { records, search, tail, live, isTailFull, outcomeError, reload } = listing;
  const columns = useColumnChoice(name, records);
  const warnings = [...new Set([...search.warnings, ...tail.warnings])].slice(0, WARNINGS_MAX);
  return (
    <div class="stack records">
      <Filters partitionCount={topic.partitionCount} isLive={live !== ""} sample={columns.sample} />
      {search.error && <SearchError error={search.error} />}
      <div class="row">
        {live !== "" && <Badge tone={live !== "on" ? "neutral" : tail.error ? "warning" : "good"}>{liveText(live, tail)}</Badge>}
        {param("key") !== "" && <HistoryTitle record={records[0]} />}
        {isTailFull
          ? <span class="muted">The latest {plural(TAIL_RECORDS_MAX, "record")}</span>
          : <Status search={search} count={records.length} />}
        <div class="actions">
          <DialogButton dialog={(close) => <ColumnsDialog topic={name} records={records} columns={columns} onClose={close} />}>
            Columns
          </DialogButton>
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
      {columns.isInvalid && <Notice tone="warning">The columns in this link are no paths such as value.status. Choose them again.</Notice>}
      {live === "on" && tail.error && !search.error && <Notice tone="warning">The live tail is interrupted. {tail.error.message}</Notice>}
      {outcomeError && <Notice tone="warning">The mark "Uncommitted" may be outdated. {outcomeError.message}</Notice>}
      <Notes title="Some partitions cannot be read now." notes={tail.hasBegun ? tail.unavailable : search.unavailable} />
      <Notes title="Some records were not searched." notes={[...tail.skipped, ...search.skipped]} />
      {warnings.length > 0 && (
        <Notice tone={records.length > 0 ? "accent" : "warning"}>{warnings.map((text) => <div key={text}>{text}</div>)}</Notice>
      )}
      <ListAndPane topic={name} listing={listing} columns={columns} />
    </div>
  );
}

/** Loads the records that the URL asks for. */
function useListing(topic: string) {
  const [reloads, setReloads] = useState(0);
  const live = param("live");
  const query = { ...filterQuery(), ...decoderQuery(topic) };
  const tail = useTail(topic, query, live);
  // A search that starts after the tail has begun leaves no gap between their records.
  const search = useSearch(topic, { ...query, ...live === "" && rangeQuery() }, [reloads, tail.hasBegun]);
  const isTailFull = tail.records.length >= TAIL_RECORDS_MAX;
  const listed = useMemo(() => {
    const all = isTailFull ? tail.records : [...tail.records, ...search.records];
    return [...new Map(all.map((record) => [idOf(record), record])).values()];
  }, [tail.records, search.records]);
  const { records, error: outcomeError } = useOutcomes(topic, query, listed);
  return { records, search, tail, live, isTailFull, outcomeError, reload: () => live === "" && setReloads(reloads + 1) };
}

interface ListProps {
  readonly topic: string;
  readonly listing: ReturnType<typeof useListing>;
  readonly columns: ColumnChoice;
}

function ListAndPane({ topic, listing: { records, search, live, reload }, columns }: ListProps) {
  const openId = param("record");
  const [hasPane, isHistory] = [openId !== "", param("key") !== ""];
  const isOldestFirst = live === "" && param("order") === "oldest";
  const predecessors = useMemo(() => predecessorsOf(!isHistory ? [] : isOldestFirst ? records : records.toReversed()), [records]);
  // In a history, the changes need most of the space.
  const fields = isHistory && (hasPane || param("columns") === "") ? [] : fieldColumns(columns, records);
  const content = isHistory ? [changesColumn(predecessors), ...fields.filter(({ id }) => id !== "key")] : fields;
  return (
    <div class={hasPane ? "with-pane" : ""}>
      <div>
        <Table
          label="Records"
          rows={records}
          columns={[...positionColumns(records, hasPane), ...content, ...hasPane ? [] : [SIZE_COLUMN]]}
          keyOf={idOf}
          empty={<NoRecords search={search} isLive={live === "on"} />}
          onRowClick={(record) => navigate(hrefWith({ record: idOf(record) }))}
          isSelected={(record) => idOf(record) === openId}
        />
      </div>
      {hasPane && <RecordPane id={openId} onEnd={search.more} onSent={reload} {...{ topic, records, predecessors, columns }} />}
    </div>
  );
}

function HistoryTitle({ record }: { readonly record: ShownRecord | undefined }) {
  // Kafka Connect writes a schema before the payload.
  const key = record && (fieldAt(record, ["key", "payload"]) ?? fieldAt(record, ["key"]));
  return (
    <>
      <strong class="history-title">History of {key ? <Name>{key.text}</Name> : "a key"}</strong>
      <a href={hrefWith({ key: null })}>Show all keys</a>
    </>
  );
}

const liveText = (live: string, { error, hasBegun }: ReturnType<typeof useTail>): string =>
  live !== "on" ? "Paused" : error ? "Interrupted" : hasBegun ? "Live" : "Connecting";

function Status({ search, count }: { readonly search: Search; readonly count: number }) {
  const { searchedOffsets, remainingOffsets, isRunning, cursor, error } = search;
  const total = searchedOffsets + remainingOffsets;
  const isSearch = ["q", "filter", "key"].some((name) => param(name) !== "");
  const all = search.unavailable.length === 0 ? "all " : "";
  const scope = cursor === null ? `${all}${formatCount(total)}` : `${formatCount(searchedOffsets)} of ${formatCount(total)}`;
  const canContinue = !isRunning && cursor !== null && search.records.length < SEARCH_RECORDS_MAX;
  return (
    <>
      <span class="muted" role="status">{plural(count, "record")}{isSearch && cursor !== undefined && ` found in ${scope} offsets`}</span>
      {isRunning && isSearch && <progress aria-label="Progress of the search" max={total || 1} value={searchedOffsets} />}
      {(canContinue || isRunning && (isSearch || cursor !== undefined)) && (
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
