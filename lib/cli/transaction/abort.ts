/** `barnabas transaction abort`: aborts open transactions and fences their producers. */
import type { Outcome, TransactionDescription } from "../../client/mod.ts";
import { KafkaError } from "../../client/mod.ts";
import { confirm, listed } from "../framework/confirm.ts";
import { command } from "../framework/declare.ts";
import { inOrder, settle, valueOf } from "../framework/outcomes.ts";
import { partitionText } from "../partitions.ts";

export const abort = command({
  name: "abort",
  summary: "abort open transactions and fence their producers",
  details: "The producers cannot be used any more: their applications must be restarted.\n" +
    'Transactions that "barnabas transaction find-hanging" lists need "barnabas transaction abort-hanging".',
  connects: true,
  isDestructive: true,
  json: "an array of transactionalId, ok, or error and message",
  flags: {},
  arguments: { ids: { label: "ID", help: "transactional id", many: true, completes: "transaction" } },
  examples: [{ command: "barnabas transaction abort billing-1 --yes", does: "without confirmation" }],
  async run(context, { args }) {
    const admin = await context.clients.admin();
    // Fence only transactional ids that the cluster knows, because a fencing request for an unknown id would create it.
    const checked = new Map(
      inOrder(args.ids, await admin.describeTransactions(args.ids)).map(([id, outcome]) => [id, ifOpen(id, outcome)]),
    );
    const open = () => [...checked].flatMap(([id, { ok }]) => ok ? [id] : []);
    if (open().length > 0) {
      const partitions = new Set(open().flatMap((id) => valueOf(checked.get(id)!).partitions.map(partitionText)));
      const loss = `and discard its records in ${listed("partition", [...partitions])}`;
      await confirm(context, `Abort the open transaction of ${listed("producer", open())}, ${loss}`);
      // A transaction may have ended during the confirmation.
      const again = await admin.describeTransactions(open());
      for (const [id, outcome] of inOrder(open(), again)) checked.set(id, ifSame(id, valueOf(checked.get(id)!), ifOpen(id, outcome)));
    }
    const fenced = open().length === 0 ? new Map<string, Outcome<void>>() : await admin.fenceProducers(open());
    const rows = [...checked].map(([transactionalId, outcome]) => ({
      of: { transactionalId },
      outcome: outcome.ok ? withAdvice(fenced.get(transactionalId)!) : outcome,
    }));
    // Kafka's protocol does not report whether the fencing has aborted a transaction.
    await settle(
      context,
      rows,
      ({ of }) => `The producer "${of["transactionalId"]}" is fenced. Its transaction is aborted, unless a commit arrived just before`,
    );
  },
});

type Described = Outcome<TransactionDescription>;

/** Returns `described`, or an error if it has no open transaction. */
function ifOpen(id: string, described: Described): Described {
  return described.ok && described.value.state !== "Ongoing" ? notOpen(id, described.value.state) : described;
}

/** Returns `now`, or an error if it is another transaction than `before`. */
function ifSame(id: string, before: TransactionDescription, now: Described): Described {
  if (!now.ok || now.value.producerEpoch === before.producerEpoch && now.value.startTimestamp === before.startTimestamp) return now;
  const message = `The transaction of "${id}" has ended meanwhile, and its producer has started another one. Nothing was aborted`;
  return { ok: false, error: new KafkaError("INVALID_TXN_STATE", message) };
}

/** Adds advice to an error after which the abort may still take effect. */
function withAdvice(fenced: Outcome<void>): Outcome<void> {
  if (fenced.ok || !fenced.error.retriable) return fenced;
  const message = `${fenced.error.message}. The outcome is unknown: check it with "barnabas transaction describe"`;
  return { ok: false, error: new KafkaError(fenced.error.error, message) };
}

const FIND_HANGING = 'If consumers still wait, run "barnabas transaction find-hanging"';
const FIND_BROKER = 'If that takes long, a broker does not answer: run "barnabas cluster brokers"';

/** Explanation and advice for each transaction state, shown to the user when there is no open transaction to abort. */
const MEANING: Readonly<Record<string, readonly [meaning: string, advice: string]>> = {
  Empty: ["its producer has not started one", FIND_HANGING],
  CompleteCommit: ["the last one is committed", FIND_HANGING],
  CompleteAbort: ["the last one is aborted", FIND_HANGING],
  PrepareCommit: ["the last one is being committed", FIND_BROKER],
  PrepareAbort: ["the last one is being aborted", FIND_BROKER],
  PrepareEpochFence: ["the last one is being aborted", FIND_BROKER],
};

function notOpen(id: string, state: string): Outcome<never> {
  const [meaning, advice] = MEANING[state] ?? ["the transactional id is unused", FIND_HANGING];
  const message = `There is no transaction of "${id}" to abort: ${meaning} (state ${state}). ${advice}`;
  return { ok: false, error: new KafkaError("INVALID_TXN_STATE", message) };
}
