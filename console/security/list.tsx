/** The searchable list that users, ACLs and quotas share. */
import type { ComponentChildren } from "preact";
import { type Column, Empty, param, SearchBox, Table } from "../ui/mod.ts";

interface ListProps<Row> {
  /** Plural, as within a sentence. */
  readonly noun: string;
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  /** Returns the text that the search examines. */
  readonly textOf: (row: Row) => string;
  readonly mayChange: boolean;
  /** The column and the button that only appear with `mayChange`. */
  readonly actions: Column<Row>;
  readonly add: ComponentChildren;
  /** Says what to do if there are no rows. */
  readonly children: ComponentChildren;
}

export function List<Row>({ noun, rows, columns, textOf, mayChange, actions, add, children }: ListProps<Row>) {
  const wanted = param("q").toLowerCase();
  return (
    <>
      <div class="toolbar">
        <SearchBox label={`Search ${noun}`} />
        <div class="actions">{mayChange && add}</div>
      </div>
      <Table
        label={noun}
        rows={rows.filter((row) => textOf(row).toLowerCase().includes(wanted))}
        columns={mayChange ? [...columns, actions] : columns}
        keyOf={(row) => JSON.stringify(row)}
        empty={rows.length > 0
          ? <Empty title={`No ${noun} match`}>Try a shorter text.</Empty>
          : <Empty title={`No ${noun}`}>{children}</Empty>}
      />
    </>
  );
}
