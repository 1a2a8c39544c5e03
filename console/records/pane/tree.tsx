/** Shows fields as JSON, with colours and folding. A click on a field offers filters and its column. */
import { useState } from "preact/hooks";
import { Button, copy, formatCount, hrefWith, navigate, param, plural } from "../../ui/mod.ts";
import type { ShownRecord } from "../bytes.ts";
import { conditionOn, type Operator, withCondition } from "../fields/condition.ts";
import { type Field, fieldAt, isContainer, jsonOf } from "../fields/field.ts";
import type { Path } from "../fields/path.ts";
import { excerpt, SHOWN_LENGTH } from "../marks.tsx";
import type { ColumnChoice } from "../view.ts";

/** Number of lines that are unfolded at first. */
const LINES_MAX = 1_000;
const CHILDREN_STEP = 100;
/** A click shows more of a longer text. */
const TEXT_LENGTH = 300;

const EQUALITIES = [["==", "Only this value"], ["!=", "Not this value"]] as const;
const LIMITS = [[">=", "At least"], ["<=", "At most"]] as const;

interface TreeProps {
  readonly record: ShownRecord;
  readonly part: "key" | "value" | "headers";
  readonly columns: ColumnChoice;
}

interface NodeProps {
  readonly tree: TreeProps & { readonly clicked: Field | null; readonly setClicked: (field: Field | null) => void };
  readonly field: Field;
  readonly path: Path;
  /** Number of lines that the children may take without a click. */
  readonly lines: number;
}

export function Tree(props: TreeProps) {
  const [clicked, setClicked] = useState<Field | null>(null);
  const path = [props.part];
  const root = { tree: { ...props, clicked, setClicked }, field: fieldAt(props.record, path)!, path, lines: LINES_MAX };
  return <div class="tree mono">{root.field.children.length > 0 ? <Children {...root} /> : <Node {...root} />}</div>;
}

function Children({ tree, field: { children }, path, lines }: NodeProps) {
  const [count, setCount] = useState(CHILDREN_STEP);
  const shown = children.slice(0, count);
  const linesEach = (lines - shown.length) / shown.filter(isContainer).length;
  // With its name as the key, a field stays folded in the next record.
  const hasUniqueNames = new Set(shown.map(({ name }) => name)).size === shown.length;
  return (
    <>
      {shown.map((child, at) => (
        <Node key={hasUniqueNames ? child.name : at} tree={tree} field={child} path={[...path, child.name]} lines={linesEach} />
      ))}
      {count < children.length && (
        <Button kind="quiet" onClick={() => setCount(2 * count)}>Show more of {formatCount(children.length)}</Button>
      )}
    </>
  );
}

function Node(props: NodeProps) {
  const { tree, field, path, lines } = props;
  const { kind, children } = field;
  const [wantsOpen, setOpen] = useState<boolean | null>(null);
  // Kafka Connect writes a long schema before the content.
  const isSchema = path.length === 2 && field.name === "schema" && fieldAt(tree.record, [tree.part, "payload"]) !== undefined;
  const isOpen = children.length > 0 && (wantsOpen ?? (!isSchema && children.length <= lines));
  const isClicked = tree.clicked === field;
  const name = excerpt(JSON.stringify(field.name), TEXT_LENGTH);
  const size = kind === "array" ? `[${plural(children.length, "item")}]` : `{${plural(children.length, "field")}}`;
  return (
    <div class="node">
      {children.length > 0 && (
        <button
          type="button"
          class="fold"
          aria-label={`Fold ${name}`}
          aria-expanded={isOpen}
          onClick={() => setOpen(!isOpen)}
        />
      )}
      <button type="button" class="line" aria-expanded={isClicked} onClick={() => tree.setClicked(isClicked ? null : field)}>
        {path.length > 1 && (
          <>
            <bdi>{name}</bdi>
            {": "}
          </>
        )}
        <bdi class={`json-${kind}`}>{isContainer(field) ? size : excerpt(jsonOf(field), isClicked ? SHOWN_LENGTH : TEXT_LENGTH)}</bdi>
      </button>
      {isClicked && <FieldActions {...props} />}
      {isOpen && <Children {...props} />}
    </div>
  );
}

function FieldActions({ tree: { record, columns, setClicked }, field, path }: NodeProps) {
  const isSeenByFilters = field.kind !== "raw" && fieldAt(record, path) === field;
  const operators = !isSeenByFilters || isContainer(field) ? [] : field.kind === "number" ? [...EQUALITIES, ...LIMITS] : EQUALITIES;
  const filterBy = (operator: Operator) =>
    navigate(hrefWith({ key: null, filter: withCondition(param("filter"), conditionOn(path, operator, field)) }));
  const close = (actions: HTMLElement) => {
    (actions.previousElementSibling as HTMLElement).focus();
    setClicked(null);
  };
  return (
    <div class="field-actions" onClick={({ currentTarget }) => close(currentTarget)}>
      {operators.map(([operator, label]) => <Button key={label} onClick={() => filterBy(operator)}>{label}</Button>)}
      <Button onClick={() => columns.toggle(path)}>{columns.has(path) ? "Remove column" : "Add column"}</Button>
      <Button onClick={() => copy(field.text)}>Copy</Button>
    </div>
  );
}
