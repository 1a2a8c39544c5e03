/**
 * Runs tests against the built executable and against Apache Kafka 4.4.0. CLIENT_KAFKA=host:port uses a running Kafka broker,
 * COMPAT_BOOTSTRAP any broker instead of the executable.
 */
import { afterAll, beforeAll, describe } from "bun:test";
import { startKafka } from "../../support/processes/brokers.ts";
import { startBroker } from "../../support/processes/broker.ts";

export interface Running {
  readonly bootstrap: string;
  stop(): Promise<void>;
}

export const KAFKA = "Apache Kafka 4.4.0";

const clusters: Readonly<Record<string, () => Promise<Running>>> = {
  Barnabas: () => startBroker(),
  async [KAFKA]() {
    const running = process.env["CLIENT_KAFKA"];
    return running ? { bootstrap: running, stop: () => Promise.resolve() } : await startKafka();
  },
};

/** Registers the same tests for each cluster. @param bootstrap returns the address once the tests run. */
export function onEachCluster(tests: (bootstrap: () => string, cluster: string) => void): void {
  for (const [cluster, start] of Object.entries(clusters)) {
    describe(cluster, () => {
      let running: Running | undefined;
      beforeAll(async () => {
        running = await start();
      }, 120_000);
      afterAll(() => running?.stop(), 60_000);
      tests(() => running!.bootstrap, cluster);
    });
  }
}
