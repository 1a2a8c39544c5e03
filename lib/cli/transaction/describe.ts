/** `barnabas transaction describe`: shows the latest transaction of each given transactional id. */
import type { TransactionDescription } from "../../client/mod.ts";
import { command } from "../framework/declare.ts";
import { explained } from "../framework/errors.ts";
import { CommandFailed } from "../framework/exit.ts";
import { errorJson, inOrder } from "../framework/outcomes.ts";
import type { Output } from "../framework/output.ts";
import { partitionText } from "../partitions.ts";
import { durationText } from "../../base/mod.ts";
import { timeText } from "../framework/values.ts";

export const describe = command({
  name: "describe",
  summary: "show the state and partitions of transactions",
  connects: true,
  json: "an array of transactionalId, state, coordinator, producerId, producerEpoch, timeoutMs, startTimestamp, partitions",
  flags: {},
  arguments: { ids: { label: "ID", help: "transactional id", many: true, completes: "transaction" } },
  examples: [{ command: "barnabas transaction describe billing-1", does: "how long the transaction is open, and in which partitions" }],
  async run({ clients, out, io }, { args }) {
    const admin = await clients.admin();
    const found = inOrder(args.ids, await admin.describeTransactions(args.ids));
    const now = io.clock.wall();
    await out.result(
      found.map(([transactionalId, outcome]) => outcome.ok ? outcome.value : { transactionalId, ...errorJson(outcome.error) }),
      () => found.flatMap(([, outcome]) => outcome.ok ? [text(out, outcome.value, now)] : []).join("\n"),
    );
    for (const [, outcome] of found) if (!outcome.ok) out.error(explained(outcome.error));
    if (found.some(([, outcome]) => !outcome.ok)) throw new CommandFailed("");
  },
});

function text(out: Output, one: TransactionDescription, now: number): string {
  const { startTimestamp: start } = one;
  return out.fields([
    ["Transactional id", one.transactionalId],
    ["State", one.state],
    ["Coordinator", one.coordinator],
    ["Producer", `${one.producerId}, epoch ${one.producerEpoch}`],
    ["Timeout", durationText(one.timeoutMs)],
    ["Started", start < 0 ? "-" : `${timeText(start)} (${durationText(Math.max(0, now - start))} ago)`],
    ["Partitions", one.partitions.map(partitionText).join(", ") || "-"],
  ]);
}
