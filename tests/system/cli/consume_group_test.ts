/** Tests `barnabas consume --group` with other members and with transactions. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { consumeCommand } from "../../../lib/cli/records/consume.ts";
import type { Command } from "../../../lib/cli/framework/declare.ts";
import { Broker, Consumer, Producer } from "../../../mod.ts";
import { runWith } from "../../support/cli/fake.ts";

setDefaultTimeout(60_000);

const cli = ({ bootstrapServers }: Broker, line: string) => runWith({ isReal: true }, ...line.split(" "), "-b", bootstrapServers);

for (const [partitions, out, note] of [[2, "v\n", "1 record"], [1, "", 'Other members of group "g" have all partitions']] as const) {
  test(`consume waits for its share of ${partitions} partitions in a group with the consumer protocol`, async () => {
    const settings = { "group.consumer.heartbeat.interval.ms": "50", "group.consumer.min.heartbeat.interval.ms": "50" };
    await using broker = await Broker.start({ storage: "memory", topics: [{ name: "q", partitions }], settings });
    await broker.produce("q", Array.from({ length: partitions }, (_, partition) => ({ value: "v", partition })));
    const assigned = Promise.withResolvers<void>();
    await using other = await Consumer.connect({
      bootstrapServers: broker.bootstrapServers,
      groupId: "g",
      groupProtocol: "consumer",
      autoCommitIntervalMs: null,
      onAssigned: (added) => void (added.length > 0 && assigned.resolve()),
    });
    other.subscribe(["q"]);
    const reading = Array.fromAsync(other);
    await assigned.promise;
    expect(await cli(broker, "consume q -g g")).toEqual({ out, error: expect.stringContaining(note), code: 0 });
    await other.close();
    await reading;
  });
}

test("consume commits past markers and aborted records, but not past records that it has not printed", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["tx"] });
  await using producer = await Producer.connect({ bootstrapServers: broker.bootstrapServers, transactionalId: "p" });
  for (const value of ["a", "b"]) await producer.transaction((transaction) => transaction.send({ topic: "tx", value }));
  await expect(producer.transaction(async (transaction) => {
    await transaction.send({ topic: "tx", value: "aborted" });
    throw new Error("abort on purpose");
  })).rejects.toThrow("abort on purpose");
  for (const [group, rest] of [["read_committed", "b\n"], ["read_uncommitted", "b\naborted\n"]] as const) {
    expect((await cli(broker, `consume tx -g ${group} --isolation ${group} --until 1`)).out).toBe("a\n");
    expect((await cli(broker, `consume tx -g ${group} --isolation ${group}`)).out).toBe(rest);
    expect(JSON.parse((await cli(broker, `group describe ${group} --json`)).out)).toMatchObject([{ lag: 0 }]);
  }
});

test("consume --follow joins again if a commit fails because it was removed from the group", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["q"] });
  await broker.produce("q", [{ value: "v" }]);
  let now = 0;
  const command: Command = {
    ...consumeCommand,
    run: (context, values) => {
      const write = context.out.data.bind(context.out);
      // The reader of the output is so slow that the group removes the member, and the next commit is due.
      context.out.data = async (bytes) => {
        if (now === 0) await cli(broker, "group remove-member g --all --yes");
        now = 10_000;
        await write(bytes);
      };
      return consumeCommand.run({ ...context, io: { ...context.io, clock: { mono: () => now, wall: () => now } } }, values);
    },
  };
  const ended = await runWith({ isReal: true, command }, ..."q -g g -f -n 2 -q -b".split(" "), broker.bootstrapServers);
  expect(ended).toEqual({ out: "v\nv\n", error: expect.stringContaining("may be printed again"), code: 0 });
  expect(JSON.parse((await cli(broker, "group describe g --json")).out)).toMatchObject([{ lag: 0 }]);
});
