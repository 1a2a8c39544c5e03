/**
 * Runs the scenarios of tests/compat/barnabas_client against an embedded broker. The compatibility tests run them against Apache Kafka too.
 */
import { test } from "bun:test";
import { Broker } from "../../../mod.ts";
import { scenarios as admin } from "../../support/client/scenarios/admin.ts";
import { scenarios as consumer } from "../../support/client/scenarios/consumer.ts";
import { scenarios as producer } from "../../support/client/scenarios/producer.ts";
import { scenarios as share } from "../../support/client/scenarios/share.ts";
import { scenarios as transactions } from "../../support/client/scenarios/transactions.ts";

for (const [client, scenarios] of Object.entries({ admin, producer, consumer, share, transactions })) {
  for (const [name, run] of Object.entries(scenarios)) {
    test(`${client}: ${name}`, async () => {
      await using broker = await Broker.start({ storage: "memory" });
      await run(broker.bootstrapServers);
    }, 30_000);
  }
}
