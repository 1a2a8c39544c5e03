/** The columns of the list of records. */
import { useMemo } from "preact/hooks";
import { Badge, type Column, formatBytes, formatCount, formatTime, hrefWith, param, zoneName } from "../ui/mod.ts";
import { idOf, type ShownRecord } from "./bytes.ts";
import { type Change, changesBetween } from "./fields/changes.ts";
import { fieldAt, isComplete, isContainer, isCut } from "./fields/field.ts";
import { type Path, pathLabel, pathText } from "./fields/path.ts";
import { isSideField } from "./fields/survey.ts";
import { ChangedValue, excerpt, isMarked, TransactionMark } from "./marks.tsx";
import type { ColumnChoice } from "./view.ts";

const CHARACTER_PX = 7.3;
const PADDING_PX = 26;
/** A column with longer values takes the remaining space. */
const FITTED_LENGTH_MAX = 30;
/** The same for a few recurring values. Types of events often differ only at their end. */
const RECURRING_LENGTH_MAX = 60;
const PREVIEW_LENGTH = 300;
/** Number of characters that stay visible before a match. */
const CONTEXT_LENGTH = 12;
const CHANGES_PER_ROW = 8;
const CHANGE_LENGTH = 40;

type RecordColumn = Column<ShownRecord>;

/** Returns the columns before the content. Beside the pane, which shows the same facts, they take less space. */
export function positionColumns(records: readonly ShownRecord[], isBesidePane: boolean): RecordColumn[] {
  const timeOf = ({ timestamp }: ShownRecord) => {
    const time = formatTime(timestamp, { withMs: !isBesidePane, withZone: false });
    return isBesidePane ? time.replace(/^\d{4}-/, "") : time;
  };
  const time: RecordColumn = {
    label: `Time (${zoneName()})`,
    width: isBesidePane ? 128 : 196,
    isSecondary: true,
    cell: (record) => <a href={hrefWith({ record: idOf(record) })}>{timeOf(record)}</a>,
  };
  const offsetLength = formatCount(Math.max(10_000, ...records.map(({ offset }) => offset))).length;
  const place: RecordColumn[] = [
    { label: "Partition", width: 80, isSecondary: true, isNumeric: true, cell: ({ partition }) => partition },
    { label: "Offset", width: widthOf(offsetLength + 1), isSecondary: true, isNumeric: true, cell: ({ offset }) => formatCount(offset) },
  ];
  const mark: RecordColumn = { label: "Transaction", width: 126, cell: (record) => <TransactionMark record={record} /> };
  return [time, ...isBesidePane ? [] : place, ...records.some(isMarked) ? [mark] : []];
}

export const SIZE_COLUMN: RecordColumn = {
  label: "Size",
  width: 86,
  isSecondary: true,
  isNumeric: true,
  cell: ({ value }) => formatBytes(value?.sizeBytes),
};

const widthOf = (length: number): number => Math.ceil(length * CHARACTER_PX + PADDING_PX);
const searchedText = (): string => param("mode") === "" ? param("q").trim() : "";

/** Returns the chosen columns. Adds the value if they hide the searched text, or were proposed for another kind of records. */
export function fieldColumns({ paths, sample }: ColumnChoice, records: readonly ShownRecord[]): RecordColumn[] {
  const first = records.slice(0, sample.length);
  const hasMatch = (record: ShownRecord, path: Path) => fieldAt(record, path)?.text.includes(searchedText());
  const hidesMatch = (record: ShownRecord) => hasMatch(record, ["value"]) && !paths.some((path) => hasMatch(record, path));
  const isBlank = (record: ShownRecord) => !paths.some((path) => path[0] === "value" && fieldAt(record, path));
  const isUnfit = param("columns") === "" && first.length > 0 && first.every(isBlank);
  const shown = isUnfit || searchedText() !== "" && first.some(hidesMatch) ? [...paths, ["value"]] : paths;
  const ofValue = shown.find((path) => pathText(path) === "value") ?? shown.find(([root]) => root === "value");
  return shown.map((path) => {
    // A tombstone or a damaged record must not look like an empty row.
    const pathIn = (record: ShownRecord) => path === ofValue && !isContainer(fieldAt(record, ["value"])!) ? ["value"] : path;
    const fields = [...sample, ...first].flatMap((record) => fieldAt(record, path) ?? []);
    const standInLength = first.some((record) => pathIn(record) !== path) ? " Tombstone  ".length : 0;
    const length = Math.max(pathLabel(path).length, standInLength, ...fields.map(({ text }) => text.length));
    const isRecurring = new Set(fields.map(({ text }) => text)).size <= fields.length / 10;
    const isFitted = length <= (isRecurring ? RECURRING_LENGTH_MAX : FITTED_LENGTH_MAX) && pathText(path) !== "value";
    return {
      label: pathLabel(path),
      id: pathText(path),
      ...isFitted && { width: widthOf(length) },
      isNumeric: path.length > 1 && fields.length > 0 && fields.every(({ kind }) => kind === "number"),
      cell: (record) => <Cell record={record} path={pathIn(record)} />,
    };
  });
}

function Cell({ record, path }: { readonly record: ShownRecord; readonly path: Path }) {
  if (record.value === null && pathText(path) === "value") return <Badge>Tombstone</Badge>;
  const field = fieldAt(record, path);
  if (field === undefined) return isComplete(record) ? null : <span class="muted" title="Open this large record to see the field">…</span>;
  const { kind, text } = field;
  const term = searchedText();
  const at = term === "" ? -1 : text.indexOf(term);
  const start = excerpt(text, PREVIEW_LENGTH);
  if (at < 0) return <bdi class={`mono ${kind === "null" || kind === "raw" ? "muted" : ""}`} title={start}>{start}</bdi>;
  return (
    <bdi class="mono" title={start}>
      {at > CONTEXT_LENGTH && text.length > FITTED_LENGTH_MAX ? `…${text.slice(at - CONTEXT_LENGTH, at)}` : text.slice(0, at)}
      <mark>{term}</mark>
      {excerpt(text.slice(at + term.length), PREVIEW_LENGTH)}
    </bdi>
  );
}

/** Returns the column for the history of a key. */
export const changesColumn = (predecessors: ReadonlyMap<ShownRecord, ShownRecord>): RecordColumn => ({
  label: "Changes",
  cell(record) {
    const previous = predecessors.get(record);
    if (!previous?.value || !record.value) return <Cell record={record} path={["value"]} />;
    if (isCut(previous.value) || isCut(record.value)) return <span class="muted">Open this large record to see its changes</span>;
    return <Changes from={previous} to={record} />;
  },
});

function Changes({ from, to }: { readonly from: ShownRecord; readonly to: ShownRecord }) {
  // Ids and times change in every record. They are long, so this order puts them last.
  const lengthOf = ({ before, after }: Change) => (before?.text.length ?? 0) + (after?.text.length ?? 0);
  const order = (a: Change, b: Change) => Number(isSideField(a.path)) - Number(isSideField(b.path)) || lengthOf(a) - lengthOf(b);
  const changes = useMemo(() => changesBetween(from, to, ["value"]).sort(order), [from, to]);
  if (changes.length === 0) return <span class="muted">The same value</span>;
  return (
    <>
      {changes.slice(0, CHANGES_PER_ROW).map((change, at) => (
        <span key={at} class="row-change">
          <bdi>{excerpt(pathLabel(change.path), CHANGE_LENGTH)}</bdi> <ChangedValue change={change} length={CHANGE_LENGTH} />
          {" "}
        </span>
      ))}
      {changes.length > CHANGES_PER_ROW && "…"}
    </>
  );
}
