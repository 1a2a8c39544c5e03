/** A user with rights on one topic cannot block the node, or keep other users from the registry. */
import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import type { RunningNode } from "../../../lib/node/mod.ts";
import { Candidate } from "../../../lib/registry/rest/candidate.ts";
import { decodeRegistryRecord, Registry } from "../../../lib/registry/state/mod.ts";
import { TestClient } from "../../support/node/client.ts";
import { basic, send as sendHttp } from "../../support/security/http_client.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { batchOf, CHECKS_VALUES, numbered, send, withId } from "../../support/registry/nodes.ts";
import { ID, NOTE, OPTIONAL_NOTE, record, restClient, schemaRecord, startRegistry } from "../../support/registry/support.ts";

setDefaultTimeout(60_000);

async function startWithUsers() {
  const clock = useSteadyClock();
  const { broker } = await startRegistry({
    admin: "127.0.0.1:0",
    topics: [{ name: "t", partitions: 1 }],
    users: { slow: "slow-secret", other: "other-secret" },
    settings: { "super.users": "User:slow;User:other" },
    acls: [],
  });
  const restAs = (user: string) => restClient(broker.schemaRegistryUrl!, basic(user));
  const close = () => broker.close().finally(() => clock[Symbol.dispose]());
  return { broker, slow: restAs("slow"), other: restAs("other"), [Symbol.asyncDispose]: close };
}

/** Starts a request, and holds back the result of its first compatibility check until `meanwhile` has ended. */
async function withSlowCheck<T>(request: () => Promise<T>, meanwhile: () => Promise<unknown>): Promise<T> {
  const { problemsWith } = Candidate.prototype;
  using _spy = spyOn(Candidate.prototype, "problemsWith").mockImplementationOnce(async function (this: Candidate, versions) {
    const problems = await problemsWith.call(this, versions);
    await meanwhile();
    return problems;
  });
  return await request();
}

test("a slow compatibility check does not delay the changes of other users", async () => {
  await using started = await startWithUsers();
  const { slow, other } = started;
  const reply = await withSlowCheck(
    () => slow("POST /subjects/a/versions", record([ID])),
    () => other("POST /subjects/b/versions", record([NOTE])),
  );
  expect([await other("GET /subjects/b/versions/1"), reply]).toMatchObject([{ id: 1 }, { id: 2 }]);
});

test("a compatibility check is repeated if its subject has changed meanwhile", async () => {
  await using started = await startWithUsers();
  const { slow, other } = started;
  await other("POST /subjects/strict/versions", record([ID, NOTE]));
  await other("POST /subjects/base/versions", record([], "Base"));
  const references = [{ name: "Base", subject: "base", version: 1 }];
  const cases: [string, object, string, object | undefined, object][] = [
    ["new", record([ID]), "POST /subjects/new/versions", record([OPTIONAL_NOTE]), { error_code: 409 }],
    ["same", { ...record([ID]), version: 1 }, "POST /subjects/same/versions", { ...record([ID]), version: 1 }, { version: 1 }],
    ["strict", record([ID]), "PUT /config", { compatibility: "FULL" }, { error_code: 409 }],
    ["old", record([]), "PUT /config/old", { alias: "strict" }, { error_code: 409 }],
    ["user", { ...record([{ name: "b", type: "Base" }]), references }, "DELETE /subjects/base", undefined, { error_code: 42201 }],
  ];
  for (const [subject, body, change, changeBody, expected] of cases) {
    const reply = await withSlowCheck(() => slow(`POST /subjects/${subject}/versions`, body), () => other(change, changeBody));
    expect([subject, reply]).toMatchObject([subject, expected]);
  }
});

test("a flood of requests that format, encode or decode has only one step in the queue", async () => {
  await using started = await startWithUsers();
  const { broker, slow, other } = started;
  const { port } = broker.adminAddress!;
  const produce = () => sendHttp(port, basic("slow"), "POST /v1/topics/t/records", { records: [{ value: { format: "schema", data: 1 } }] });
  await slow("POST /subjects/t-value/versions", { schema: '"int"' });
  await produce();

  const { schemaParser } = (broker.node as RunningNode).services;
  const [use, useFor] = [schemaParser.use.bind(schemaParser), schemaParser.useFor.bind(schemaParser)];
  const [arrived, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let count = 0;
  using _arrivals = spyOn(schemaParser, "useFor").mockImplementation((...parameters) => {
    if (++count === 3) arrived.resolve();
    return useFor(...parameters);
  });
  using steps = spyOn(schemaParser, "use").mockImplementationOnce((...parameters) => released.promise.then(() => use(...parameters)));
  const read = "GET /schemas/ids/1?format=resolved";
  const flood = Promise.all([slow(read), produce(), sendHttp(port, basic("slow"), "GET /v1/topics/t/partitions/0/records?offset=0")]);
  await Promise.race([arrived.promise, flood]);
  expect(await other(read)).toMatchObject({ schema: '"int"' });
  expect(steps).toHaveBeenCalledTimes(2);
  released.resolve();
  expect(await flood).toMatchObject([{ schema: '"int"' }, { status: 200 }, { status: 200 }]);
});

test("the check of produced records looks up each id once", async () => {
  await using started = await startRegistry({ topics: [{ name: "orders", partitions: 1, configs: CHECKS_VALUES }] });
  for (const number of [1, 2]) await started.rest("POST /subjects/orders-value/versions", numbered(number));
  using client = await TestClient.connect(started.broker);
  using lookUps = spyOn(Registry.prototype, "isRegistered");
  const records = Array.from({ length: 100 }, (_, at) => ({ value: withId(1 + at % 2) }));
  expect(await send(client, batchOf(records))).toMatchObject({ error: "NONE" });
  // An outdated copy of the registry causes a second pass.
  expect(lookUps.mock.calls.length).toBeLessThanOrEqual(4);
});

test("registry.searchedFor() does not visit the contexts that lack the subject", () => {
  const registry = new Registry(Infinity);
  for (const subject of [":.b:t", ":.a:t", ...Array.from({ length: 100 }, (_, at) => `:.c${at}:other`)]) {
    const { key, value } = schemaRecord(subject, 1, 1, { schema: '"int"' });
    registry.replay(decodeRegistryRecord(Buffer.from(key), Buffer.from(value))!);
  }
  const probes = spyOn(Map.prototype, "has");
  const found = registry.searchedFor("t");
  const { length } = probes.mock.calls;
  probes.mockRestore();
  expect(found).toEqual(["t", ":.a:t", ":.b:t"]);
  expect(length).toBeLessThan(10);
});
