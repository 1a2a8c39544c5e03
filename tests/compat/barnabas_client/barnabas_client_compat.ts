/** Runs the scenarios of Barnabas' client against the built executable and Apache Kafka 4.4.0. */
import { test } from "bun:test";
import { onEachCluster } from "../support/clusters.ts";
import { scenarios as admin } from "../../support/client/scenarios/admin.ts";
import { scenarios as consumer } from "../../support/client/scenarios/consumer.ts";
import { scenarios as producer } from "../../support/client/scenarios/producer.ts";
import { scenarios as share } from "../../support/client/scenarios/share.ts";
import { scenarios as transactions } from "../../support/client/scenarios/transactions.ts";

onEachCluster((bootstrap) => {
  for (const [area, scenarios] of Object.entries({ admin, producer, consumer, share, transactions })) {
    for (const [name, run] of Object.entries(scenarios)) test(`${area}: ${name}`, () => run(bootstrap()), 120_000);
  }
});
