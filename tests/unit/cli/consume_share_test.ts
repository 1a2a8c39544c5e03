/** Tests `barnabas consume --share`, and the commands of `barnabas group` for share groups. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { Broker, ShareConsumer } from "../../../mod.ts";
import { runWith, type World } from "../../support/cli/fake.ts";

setDefaultTimeout(60_000);

/** Starts a broker with the records 0 to 5 in the topic "q", and the share group "g" at its start. */
async function setUp() {
  const broker = await Broker.start({ storage: "memory", topics: ["q"] });
  const cli = (line: string, world: World = {}) => runWith({ isReal: true, ...world }, ...line.split(" "), "-b", broker.bootstrapServers);
  await broker.produce("q", Array.from({ length: 6 }, (_, i) => ({ value: `${i}` })));
  expect(await cli("group reset-offsets g --share -t q --to earliest --execute")).toMatchObject({ code: 0 });
  /** Returns the offset and the delivery count of each remaining record. */
  const rest = async () => {
    await using consumer = await ShareConsumer.connect({ bootstrapServers: broker.bootstrapServers, groupId: "g" });
    consumer.subscribe(["q"]);
    return (await consumer.poll(30_000)).map(({ offset, deliveryCount }) => `${offset}:${deliveryCount}`).join(" ");
  };
  return { cli, rest, [Symbol.asyncDispose]: () => broker.close() };
}

test("consume --share --count acquires only the records that it prints", async () => {
  await using setup = await setUp();
  expect(await setup.cli("consume q --share g -n 4")).toMatchObject({ out: "0\n1\n2\n3\n", code: 0 });
  expect(await setup.rest()).toBe("4:1 5:1");
});

test("consume --share releases the record that a closed pipe refuses", async () => {
  await using setup = await setUp();
  expect((await setup.cli("consume q --share g", { writesMax: 0 })).out).toBe("");
  expect(await setup.rest()).toBe("0:2 1:1 2:1 3:1 4:1 5:1");
});

test("consume --share stops at the end, and the group commands show, reset and delete the group", async () => {
  await using setup = await setUp();
  const { cli } = setup;
  expect(await cli("consume q --share g -F %o")).toMatchObject({ out: "012345", code: 0 });
  expect((await cli("group list")).out).toMatch(/^g +Empty +share/m);
  expect((await cli("group describe g")).out).toMatch(/START +END +LAG\nq +0 +6 +6 +0\n/);
  expect(await cli("group reset-offsets g --all-topics --shift -2 --execute")).toMatchObject({ code: 0 });
  expect(JSON.parse((await cli("group describe g --json")).out)).toMatchObject([{ protocolType: "share", lag: 2 }]);
  expect(await cli("group delete-offsets g -t q:0 --yes")).toMatchObject({ code: 64 });
  expect(await cli("group delete-offsets g -t q --yes")).toMatchObject({ code: 0 });
  expect(JSON.parse((await cli("group describe g --json")).out)).toMatchObject([{ offsets: [] }]);
  expect(await cli("group delete g --yes")).toMatchObject({ code: 0 });
  expect((await cli("group list")).out).toBe("");
});

test("consume --share refuses the flags that would have no effect", async () => {
  for (const flag of ["--group c", "--partition 0", "--from earliest", "--until end", "--isolation read_uncommitted"]) {
    const error = expect.stringContaining(`${flag.split(" ")[0]} does not work with --share`);
    expect(await runWith({}, "consume", "q", "--share", "g", ...flag.split(" "))).toMatchObject({ error, code: 64 });
  }
  expect(await runWith({}, "consume", "q:0", "--share", "g")).toMatchObject({ code: 64 });
});
