/** Open and hanging transactions, and their abort. */
import { useState } from "preact/hooks";
import {
  api,
  apiList,
  Await,
  Button,
  type Column,
  Confirm,
  Empty,
  formatCount,
  formatDuration,
  formatTime,
  href,
  isGranted,
  may,
  Name,
  Notice,
  Page,
  type Responses,
  Section,
  Table,
  useData,
} from "../ui/mod.ts";

type Open = Responses.TransactionPage["transactions"][number];

type Hanging = Responses.HangingTransactions["transactions"][number];

export function Transactions() {
  return (
    <Page title="Transactions">
      <Section title="Open">
        <OpenTransactions />
      </Section>
      {isGranted("describe", "cluster") && (
        <Section title="Hanging">
          <HangingTransactions />
        </Section>
      )}
    </Page>
  );
}

const ageText = (sinceMs: number | null) => formatDuration(sinceMs === null ? null : Math.max(0, Date.now() - sinceMs));

const PRODUCER: Column<Open | Hanging> = {
  label: "Producer id",
  cell: ({ producerId }) => producerId,
  isNumeric: true,
  width: 180,
  isSecondary: true,
};

/** @param nameOf returns null if the user may not abort the transaction. */
const abortColumn = <Row,>(nameOf: (row: Row) => string | null, choose: (row: Row) => void): Column<Row> => ({
  label: "Actions",
  isLabelHidden: true,
  isNumeric: true,
  width: 90,
  cell: (row) => nameOf(row) !== null && <Button kind="quiet" label={`Abort ${nameOf(row)}`} onClick={() => choose(row)}>Abort</Button>,
});

function OpenTransactions() {
  const loaded = useData(
    (signal) => apiList(["transactions"], (page: Responses.TransactionPage) => page.transactions, { query: { state: "Ongoing" }, signal }),
    [],
  );
  const [chosen, choose] = useState<Open | null>(null);
  const columns: Column<Open>[] = [
    { label: "Transactional id", cell: (row) => <Name>{row.transactionalId}</Name>, sortBy: (row) => row.transactionalId },
    { label: "Started", cell: (row) => formatTime(row.startedAtMs), width: 230, isSecondary: true },
    PRODUCER,
    { label: "Age", cell: (row) => ageText(row.startedAtMs), sortBy: (row) => -(row.startedAtMs ?? Infinity), isNumeric: true, width: 110 },
    { label: "Timeout", cell: (row) => formatDuration(row.timeoutMs), isNumeric: true, width: 100, isSecondary: true },
    abortColumn<Open>(({ transactionalId: id }) => may("write", "transactional-id", id) ? id : null, choose),
  ];
  const empty = <Empty title="No open transactions">A transaction appears here from its first record until its commit or abort.</Empty>;
  return (
    <>
      <Await loaded={loaded}>
        {(rows) => <Table label="Open transactions" rows={rows} columns={columns} keyOf={(row) => row.transactionalId} empty={empty} />}
      </Await>
      {chosen && <AbortOpen transaction={chosen} onClose={() => choose(null)} />}
    </>
  );
}

function AbortOpen({ transaction: { transactionalId, startedAtMs }, onClose }: { transaction: Open; onClose: () => void }) {
  const describe = (signal?: AbortSignal) => api<Responses.TransactionDetail>("GET", ["transactions", transactionalId], { signal });
  const { data } = useData(describe, [transactionalId], null);
  const where = data?.partitions.map(({ topic, partitions }) => `${topic}:${partitions.join(",")}`).join(", ");
  const submit = async () => {
    if ((await describe()).startedAtMs !== startedAtMs) throw new Error("This transaction has ended meanwhile. Nothing was aborted");
    return resultText(await api("POST", ["transactions", transactionalId, "abort"]));
  };
  return (
    <Confirm title="Abort the transaction" action="Abort transaction" onSubmit={submit} onClose={onClose}>
      The records that <bdi>{transactionalId.slice(0, 200)}</bdi> has written{where && ` to ${where}`} since {formatTime(startedAtMs)}{" "}
      are lost for consumers with read_committed. The producer is fenced: restart its application.
    </Confirm>
  );
}

const resultText = ({ result }: Pick<Responses.AbortedTransaction, "result">) =>
  result === "aborted" ? "Aborted the transaction" : "The transaction had already ended";

function HangingTransactions() {
  const loaded = useData(
    (signal) => api<Responses.HangingTransactions>("GET", ["hanging-transactions"], { signal }),
    [],
  );
  const [chosen, choose] = useState<Hanging | null>(null);
  const nameOf = ({ topic, partition, producerId }: Hanging) => `the transaction of producer ${producerId} in ${topic}:${partition}`;
  const columns: Column<Hanging>[] = [
    {
      label: "Topic",
      cell: ({ topic }) => (
        <a href={href(["topics", topic])}>
          <Name>{topic}</Name>
        </a>
      ),
    },
    { label: "Partition", cell: ({ partition }) => partition, isNumeric: true, width: 90 },
    { label: "First offset", cell: ({ startOffset }) => formatCount(startOffset), isNumeric: true, width: 140, isSecondary: true },
    PRODUCER,
    { label: "Idle for", cell: ({ lastWriteMs }) => ageText(lastWriteMs), isNumeric: true, width: 110 },
    abortColumn<Hanging>((row) => may("alter", "cluster") ? nameOf(row) : null, choose),
  ];
  const abort = async ({ topic, partition, producerId, startOffset }: Hanging) =>
    resultText(await api("POST", ["hanging-transactions", "abort"], { body: { topic, partition, producerId, startOffset } }));
  const meaning = "A transaction hangs if it is open in a partition, but no coordinator knows it. " +
    "It blocks consumers with read_committed until you abort it.";
  const empty = <Empty title="No hanging transactions">{meaning} It appears here a minute after its last record.</Empty>;
  return (
    <>
      <Await loaded={loaded}>
        {({ transactions, missingNodes }) => (
          <>
            {missingNodes.length > 0 && (
              <Notice tone="warning">No answer from node {missingNodes.join(", ")}: the list may be incomplete.</Notice>
            )}
            {transactions.length > 0 && <Notice tone="warning">{meaning}</Notice>}
            <Table label="Hanging transactions" rows={transactions} columns={columns} keyOf={nameOf} empty={empty} />
          </>
        )}
      </Await>
      {chosen && (
        <Confirm
          title="Abort the hanging transaction"
          action="Abort transaction"
          onSubmit={() => abort(chosen)}
          onClose={() => choose(null)}
        >
          The records of {nameOf(chosen)}, from offset {formatCount(chosen.startOffset)}{" "}
          on, are lost for consumers with read_committed. These consumers can then continue.
        </Confirm>
      )}
    </>
  );
}
