/**
 * Runs the scenarios of tests/compat/barnabas_client against an embedded broker. The compatibility tests run them against Apache Kafka too.
 */
import { test } from "bun:test";
import { Broker } from "../../mod.ts";
import { scenarios as admin } from "../compat/barnabas_client/scenarios/admin.ts";
import { scenarios as consumer } from "../compat/barnabas_client/scenarios/consumer.ts";
import { scenarios as producer } from "../compat/barnabas_client/scenarios/producer.ts";
import { scenarios as share } from "../compat/barnabas_client/scenarios/share.ts";
import { scenarios as transactions } from "../compat/barnabas_client/scenarios/transactions.ts";

for (const [client, scenarios] of Object.entries({ admin, producer, consumer, share, transactions })) {
  for (const [name, run] of Object.entries(scenarios)) {
    test(`${client}: ${name}`, async () => {
      await using broker = await Broker.start({ storage: "memory" });
      await run(broker.bootstrapServers);
    }, 30_000);
  }
}
