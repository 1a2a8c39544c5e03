/** `connect` of all clients if no Kafka broker answers, or if the transaction coordinator is unavailable. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Admin, Consumer, KafkaError, Producer } from "../../../mod.ts";
import { errorCode, FindCoordinator, InitProducerId, type KafkaErrorName, Metadata } from "../../../lib/protocol/mod.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { type Script, ScriptedBroker, topicRow } from "../../support/client/scripted_broker.ts";

/** Much shorter than all other timeouts: `connect` may not wait for those. */
const connectTimeoutMs = 1_000;
const LISTENER = String
  .raw`Check that the port belongs to a Kafka listener\. If that uses TLS, set "ssl" \(security.protocol SSL or SASL_SSL\)`;

// The errors describe how far a client has come when its time is over.
let clock: Disposable;
beforeAll(() => void (clock = useSteadyClock()));
afterAll(() => clock[Symbol.dispose]());

async function failureOf(connecting: Promise<AsyncDisposable>): Promise<KafkaError> {
  const error = await connecting.then((client) => client[Symbol.asyncDispose](), (error: unknown) => error);
  expect(error).toBeInstanceOf(KafkaError);
  return error as KafkaError;
}

/** Connects each kind of client, and expects the same error from all. */
async function expectFailure(address: string, expected: { readonly error: string; readonly message: unknown }): Promise<void> {
  const options = { bootstrapServers: address, connectTimeoutMs };
  const failures = await Promise.all([
    failureOf(Producer.connect(options)),
    failureOf(Producer.connect({ ...options, transactionalId: "tx" })),
    failureOf(Consumer.connect(options)),
    failureOf(Consumer.connect({ ...options, groupId: "group" })),
    failureOf(Admin.connect(options)),
  ]);
  for (const failure of failures) expect(failure).toMatchObject(expected);
}

async function expectFailureWith(script: Script, error: string, why: string): Promise<void> {
  using broker = await ScriptedBroker.start(script);
  await expectFailure(broker.address, {
    error,
    message: expect.stringMatching(new RegExp(`^Cannot connect to ${broker.address}: ${why}\\. ${LISTENER}$`)),
  });
}

test("connect() reports a port where no process listens", async () => {
  const message = "Cannot connect to 127.0.0.1:1: ECONNREFUSED. Check the port, and that the broker is running";
  await expectFailure("127.0.0.1:1", { error: "NETWORK_EXCEPTION", message });
});

test("connect() reports a server that accepts connections and never answers", async () => {
  await expectFailureWith(() => null, "REQUEST_TIMED_OUT", "no answer in \\d+ ms");
});

test("connect() reports a server that speaks HTTP", async () => {
  const response = new TextEncoder().encode("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n");
  await expectFailureWith(() => [response], "NETWORK_EXCEPTION", "the server speaks HTTP, not the Kafka protocol");
});

test("connect() reports a server that closes the connection", async () => {
  await expectFailureWith(() => "close", "NETWORK_EXCEPTION", "Connection to \\S+ was closed");
});

test("Producer.connect() with a transactional id waits for the coordinator only until `connectTimeoutMs`", async () => {
  /** @param node address and error of the coordinator, or null if the broker does not answer. */
  const connect = async (node: { readonly port?: number; readonly error?: KafkaErrorName } | null): Promise<KafkaError> => {
    using broker = await ScriptedBroker.start((request, broker) => {
      if (request.api !== FindCoordinator) return undefined;
      if (node === null) return null;
      const [key] = request.request.coordinatorKeys;
      const { port = broker.port, error = "NONE" } = node;
      return broker.reply(request, {
        coordinators: [{
          key,
          nodeId: port === broker.port ? 1 : 2,
          host: "127.0.0.1",
          port,
          errorCode: errorCode(error),
          errorMessage: null,
        }],
      });
    });
    return await failureOf(Producer.connect({ bootstrapServers: broker.address, connectTimeoutMs, transactionalId: "tx" }));
  };
  const [silent, unavailable, withoutReply, unreachable] = await Promise.all([
    connect(null),
    connect({ error: "COORDINATOR_NOT_AVAILABLE" }),
    connect({}),
    connect({ port: 1 }),
  ]);
  expect(silent.message).toMatch(/^Cannot find the coordinator of transaction "tx": no answer in \d+ ms$/);
  expect(unavailable).toMatchObject({ error: "COORDINATOR_NOT_AVAILABLE" });
  expect(withoutReply.message).toMatch(/InitProducerId v\d+: no reply from node 1/);
  expect(unreachable.message).toMatch(/^Cannot connect to node 2 \(127.0.0.1:1\): ECONNREFUSED.*"advertised.listeners"/);
});

test("send() reports why the partition leader could not be reached", async () => {
  using broker = await ScriptedBroker.start((request, broker) => {
    if (request.api === InitProducerId) return broker.reply(request, { errorCode: 0, producerId: 1, producerEpoch: 0 });
    if (request.api !== Metadata) return undefined;
    // The cluster returns an address at which the client cannot reach the broker.
    const brokers = [{ nodeId: 1, host: "127.0.0.1", port: 1, rack: null }];
    return broker.reply(request, { brokers, clusterId: "scripted", controllerId: 1, topics: (request.request.topics ?? []).map(topicRow) });
  });
  await using producer = await Producer.connect({ bootstrapServers: broker.address, deliveryTimeoutMs: 1_000 });
  const failure = await producer.send({ topic: "orders", value: "x" }).catch((error: unknown) => error);
  expect(failure).toMatchObject({
    error: "REQUEST_TIMED_OUT",
    message: expect.stringMatching(
      /^Cannot deliver records to "orders-0" in 1000 ms.*Cannot connect to node 1 \(127.0.0.1:1\): ECONNREFUSED/,
    ),
  });
});
