/** Lists the fields in which the open record differs from another one. */
import { useMemo } from "preact/hooks";
import { Await, Notice, Section } from "../../ui/mod.ts";
import { placeOf, type ShownRecord } from "../bytes.ts";
import { CHANGES_MAX, changesBetween } from "../fields/changes.ts";
import { isComplete } from "../fields/field.ts";
import { pathLabel } from "../fields/path.ts";
import { ChangedValue, excerpt } from "../marks.tsx";
import { useRecord } from "../reading.ts";

const TEXT_LENGTH = 300;

interface ComparisonProps {
  readonly topic: string;
  readonly fromId: string;
  readonly to: ShownRecord;
  readonly records: readonly ShownRecord[];
}

export function Comparison({ topic, fromId, to, records }: ComparisonProps) {
  const loaded = useRecord(topic, fromId, records);
  return (
    <Section title={`Changes from offset ${placeOf(fromId)}`}>
      <Await loaded={loaded}>{(from) => <Differences from={from} to={to} />}</Await>
    </Section>
  );
}

function Differences({ from, to }: { readonly from: ShownRecord; readonly to: ShownRecord }) {
  const changes = useMemo(() => changesBetween(from, to), [from, to]);
  const hasSameBytes = from.key?.data === to.key?.data && from.value?.data === to.value?.data;
  return (
    <>
      {!(isComplete(from) && isComplete(to)) && <Notice tone="warning">Only the first MiB of each record is compared.</Notice>}
      {changes.length === 0 && (
        <p class="muted">{hasSameBytes ? "Key, value and headers are the same." : "The fields are the same, but the bytes differ."}</p>
      )}
      <dl class="pairs">
        {changes.map((change, at) => (
          <div key={at}>
            <dt>{excerpt(pathLabel(change.path), TEXT_LENGTH)}</dt>
            <dd>
              <ChangedValue change={change} length={TEXT_LENGTH} />
            </dd>
          </div>
        ))}
      </dl>
      {changes.length === CHANGES_MAX && <p class="hint">These are the first {CHANGES_MAX} changes.</p>}
    </>
  );
}
