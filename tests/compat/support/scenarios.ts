/**
 * Registers the scenarios of a client script as tests. Each test runs `<command> <scenario>`, which must end with exit code 0. The environment
 * variable BOOTSTRAP contains the broker's addresses, and NODES the number of brokers. Scenarios run at the same time on one broker,
 * so each must use topics and groups of its own.
 */
import { afterAll, beforeAll, test } from "bun:test";
import { type BrokerUnderTest, startBroker } from "../../support/processes/broker.ts";
import { mustRun } from "../../support/processes/process.ts";

export interface ScriptedClient {
  readonly client: string;
  readonly scenarios: Readonly<Record<string, string>>;
  /** Installs the client. Returns the command line without the scenario name, and its folder. */
  prepare(): Promise<{ readonly command: readonly string[]; readonly env?: Record<string, string>; readonly cwd?: string }>;
}

export function runScenarios(script: ScriptedClient): void {
  let broker: BrokerUnderTest;
  let prepared: Awaited<ReturnType<ScriptedClient["prepare"]>>;
  beforeAll(async () => {
    prepared = await script.prepare();
    broker = await startBroker();
  }, 600_000);
  afterAll(() => broker?.stop());
  for (const [name, promise] of Object.entries(script.scenarios)) {
    test.concurrent(`${script.client} ${promise}`, async () => {
      await mustRun([...prepared.command, name], {
        env: { ...prepared.env, BOOTSTRAP: broker.bootstrap, NODES: `${broker.bootstrap.split(",").length}` },
        timeoutMs: 110_000,
        ...(prepared.cwd ? { cwd: prepared.cwd } : {}),
      });
    }, 120_000);
  }
}
