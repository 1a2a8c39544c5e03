/** Makes the coordinators forget all transactions, so that the open ones hang. */
import { expect } from "bun:test";
import type { AdminApi } from "../../lib/client/mod.ts";
import { ALLOW_LOSS_CONFIG, TRANSACTIONS_TOPIC } from "../../lib/protocol/mod.ts";

export async function loseTransactions(admin: Pick<AdminApi, "alterConfigs" | "deleteTopics">): Promise<void> {
  const changes = [{ name: ALLOW_LOSS_CONFIG, operation: "set", value: "transactions" }] as const;
  await admin.alterConfigs([{ resource: { type: "topic", name: TRANSACTIONS_TOPIC }, changes }]);
  expect((await admin.deleteTopics([TRANSACTIONS_TOPIC])).get(TRANSACTIONS_TOPIC)).toMatchObject({ ok: true });
}
