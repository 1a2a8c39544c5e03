/** `barnabas transaction abort`: aborts open transactions and fences their producers. */
import type { Outcome } from "../../client/mod.ts";
import { KafkaError } from "../../client/mod.ts";
import { confirm, listed } from "../confirm.ts";
import { command } from "../declare.ts";
import { inOrder, settle } from "../outcomes.ts";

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
    const described = await admin.describeTransactions(args.ids);
    const open = args.ids.filter((id) => {
      const one = described.get(id);
      return one?.ok && one.value.state === "Ongoing";
    });
    if (open.length > 0) await confirm(context, `Abort the open transaction of ${listed("producer", open)}`);
    const fenced = open.length === 0 ? new Map<string, Outcome<void>>() : await admin.fenceProducers(open);
    const rows = inOrder(args.ids, described).map(([transactionalId, outcome]) => ({
      of: { transactionalId },
      outcome: outcome.ok ? fenced.get(transactionalId) ?? notOpen(transactionalId, outcome.value.state) : outcome,
    }));
    await settle(context, rows, ({ of }) => `The transaction of "${of["transactionalId"]}" is aborted`);
  },
});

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
