/**
 * A sortable table. A long one renders only the visible rows, so all rows have one line and the same height. In a narrow window, the rows
 * wrap instead, and a button shows more of them.
 */
import { signal } from "@preact/signals";
import type { ComponentChildren, RefObject } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { Button } from "./parts.tsx";
import { param, setParams } from "./router.ts";

/** Must equal the height of a row in `style.css`. */
const ROW_PX = 36;
const ROWS_RENDERED = 100;
/** The rendered rows change in steps of this size. */
const ROWS_STEP = 20;
const FLEXIBLE_COLUMN_PX = 160;

const narrowWindow = matchMedia("(max-width: 760px)");
const isNarrow = signal(narrowWindow.matches);
narrowWindow.addEventListener("change", () => isNarrow.value = narrowWindow.matches);

type SortKey = string | number | bigint | null | undefined;

export interface Column<Row> {
  readonly label: string;
  /** Tells columns apart whose labels may be equal. */
  readonly id?: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** Makes the column sortable. */
  readonly sortBy?: (row: Row) => SortKey;
  /** Width in pixels. Columns without a width share the remaining space. */
  readonly width?: number;
  /** Aligns the column to the right. The first click sorts it in descending order. */
  readonly isNumeric?: boolean;
  /** In a narrow window, moves the column behind the others. */
  readonly isSecondary?: boolean;
  /** Shows the label only to screen readers, for a column of buttons. */
  readonly isLabelHidden?: boolean;
}

interface TableProps<Row> {
  readonly label: string;
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  readonly keyOf: (row: Row) => string | number;
  /** Shown instead of a table without rows. */
  readonly empty: ComponentChildren;
  /** Name of the URL parameter with the order, if a page has several tables. */
  readonly sortParam?: string;
  /** For the mouse. Keyboard users also need a link or button in the row. */
  readonly onRowClick?: (row: Row) => void;
  readonly isSelected?: (row: Row) => boolean;
}

export function Table<Row>({ label, rows, columns, keyOf, empty, sortParam = "sort", onRowClick, isSelected }: TableProps<Row>) {
  const order = param(sortParam);
  const sorted = useMemo(() => sortRows(rows, columns, order), [rows, order]);
  const [step, setStep] = useState(0);
  const [narrowCount, setNarrowCount] = useState(ROWS_RENDERED);
  const ref = useRef<HTMLDivElement>(null);
  const measure = () => setStep(Math.floor((ref.current?.scrollTop ?? 0) / ROW_PX / ROWS_STEP));
  useLayoutEffect(measure, [rows.length]);
  const selected = isSelected ? sorted.findIndex(isSelected) : -1;
  useSelectedRowInView(ref, selected, selected < 0 ? null : keyOf(sorted[selected]!));
  if (rows.length === 0) return <>{empty}</>;
  const first = isNarrow.value ? 0 : Math.max(0, Math.min((step - 1) * ROWS_STEP, rows.length - ROWS_RENDERED));
  const visible = sorted.slice(first, isNarrow.value ? narrowCount : first + ROWS_RENDERED);
  const arranged = isNarrow.value ? columns.toSorted((a, b) => narrowRank(a) - narrowRank(b)) : columns;
  const spacer = (count: number) => count > 0 && !isNarrow.value && <tr aria-hidden="true" style={{ height: `${count * ROW_PX}px` }} />;
  const minWidth = `${columns.reduce((sum, { width = FLEXIBLE_COLUMN_PX }) => sum + width, 0)}px`;
  return (
    <div class="table" ref={ref} tabIndex={0} role="group" aria-label={label} onScroll={measure}>
      <table aria-label={label} aria-rowcount={rows.length + 1} style={isNarrow.value ? {} : { minWidth }}>
        <thead>
          <tr aria-rowindex={1}>
            {arranged.map((column) => <Heading key={column.id ?? column.label} column={column} order={order} sortParam={sortParam} />)}
          </tr>
        </thead>
        <tbody>
          {spacer(first)}
          {visible.map((row, index) => (
            <tr
              key={keyOf(row)}
              aria-rowindex={first + index + 2}
              class={`${onRowClick ? "clickable" : ""} ${isSelected?.(row) ? "selected" : ""}`}
              onClick={({ target }) => (target as Element).closest("a, button, input, dialog") ?? onRowClick?.(row)}
            >
              {arranged.map((column) => (
                <td key={column.id ?? column.label} class={column.isNumeric ? "numeric" : ""} data-label={narrowLabel(column, columns)}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
          {spacer(rows.length - first - visible.length)}
        </tbody>
      </table>
      {isNarrow.value && rows.length > narrowCount && (
        <Button kind="quiet" onClick={() => setNarrowCount(narrowCount + ROWS_RENDERED)}>Show more</Button>
      )}
    </div>
  );
}

/** Orders the columns in a narrow window. Buttons come last. */
const narrowRank = ({ isLabelHidden, isSecondary }: Column<never>): number => isLabelHidden ? 2 : isSecondary ? 1 : 0;

/** Returns the label before a value in a narrow window. A first column without a width names the row, and needs none. */
function narrowLabel<Row>(column: Column<Row>, [first]: readonly Column<Row>[]): string | undefined {
  const namesRow = column === first && column.width === undefined;
  return namesRow || column.isLabelHidden ? undefined : column.label;
}

/** Scrolls to a newly selected row. In a scrolled table, the row keeps its place when rows arrive above it. */
function useSelectedRowInView(ref: RefObject<HTMLElement | null>, index: number, key: string | number | null): void {
  const before = useRef({ index, key: null as typeof key });
  useLayoutEffect(() => {
    const [table, old] = [ref.current, before.current];
    before.current = { index, key };
    if (table === null || key === null) return;
    if (key !== old.key) scrollToRow(table, index);
    else if (table.scrollTop > 0) table.scrollTop += (index - old.index) * ROW_PX;
  }, [index, key]);
}

/** Scrolls a table as little as possible, until a row is in the window. */
function scrollToRow(table: HTMLElement, index: number): void {
  const heightInWindow = Math.min(table.clientHeight, innerHeight - table.getBoundingClientRect().top);
  const withRowAtBottom = (index + 2) * ROW_PX - heightInWindow;
  table.scrollTop = Math.min(index * ROW_PX, Math.max(table.scrollTop, withRowAtBottom));
}

function Heading<Row>({ column, order, sortParam }: { column: Column<Row>; order: string; sortParam: string }) {
  const { label, sortBy, width, isNumeric, isLabelHidden } = column;
  const direction = order === label ? "ascending" : order === `-${label}` ? "descending" : undefined;
  const descends = direction === undefined ? isNumeric : direction === "ascending";
  return (
    <th
      scope="col"
      class={isNumeric ? "numeric" : ""}
      aria-sort={direction}
      style={{ width: width === undefined || isNarrow.value ? "auto" : `${width}px` }}
    >
      {sortBy
        ? (
          <button
            type="button"
            onClick={() => setParams({ [sortParam]: descends ? `-${label}` : label })}
          >
            {label}
          </button>
        )
        : <span class={isLabelHidden ? "visually-hidden" : ""}>{label}</span>}
    </th>
  );
}

/** Sorts by the column that `order` names. Rows without a value come last. */
function sortRows<Row>(rows: readonly Row[], columns: readonly Column<Row>[], order: string): readonly Row[] {
  const sortBy = columns.find(({ label }) => label === order.replace(/^-/, ""))?.sortBy;
  if (sortBy === undefined) return rows;
  const sign = order.startsWith("-") ? -1 : 1;
  return rows.map((row) => ({ row, key: sortBy(row) ?? null }))
    .sort(({ key: a }, { key: b }) => a === b ? 0 : a === null ? 1 : b === null ? -1 : a < b ? -sign : sign)
    .map(({ row }) => row);
}
