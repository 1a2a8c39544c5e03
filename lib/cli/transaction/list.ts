/** `barnabas transaction list`: lists transactional ids with the state of their latest transaction. */
import { TRANSACTION_STATES } from "../../protocol/mod.ts";
import { command } from "../framework/declare.ts";
import { matcher } from "../topic/list.ts";

export const list = command({
  name: "list",
  summary: "list transactional ids and the state of their last transaction",
  connects: true,
  json: "an array of transactionalId, producerId, state, coordinator",
  flags: {
    "state": { type: "list", value: "STATE", help: "only transactions in this state", choices: TRANSACTION_STATES },
    "older-than": { type: "duration", help: "only transactions that have been open for longer" },
  },
  arguments: {
    pattern: {
      label: "PATTERN",
      help: 'only transactional ids that match; "*" matches any text',
      optional: true,
      completes: "transaction",
    },
  },
  examples: [{ command: "barnabas transaction list --state Ongoing --older-than 1m", does: "transactions that may block consumers" }],
  async run({ clients, out }, { flags, args }) {
    const admin = await clients.admin();
    const fits = matcher(args.pattern ?? "*");
    const olderThanMs = flags["older-than"];
    const all = await admin.listTransactions({ states: flags.state, ...olderThanMs !== null && { olderThanMs } });
    const found = all.filter(({ transactionalId }) => fits(transactionalId));
    await out.result(found, () =>
      out.table(
        [{ title: "TRANSACTIONAL ID" }, { title: "STATE" }, { title: "PRODUCER", align: "right" }, {
          title: "COORDINATOR",
          align: "right",
        }],
        found.map(({ transactionalId, state, producerId, coordinator }) => [transactionalId, state, producerId, coordinator]),
      ));
    if (found.length === 0 && !out.isJson) out.note("No transactions found");
  },
});
