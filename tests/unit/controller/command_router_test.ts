import { expect, test } from "bun:test";
import { CommandRouter } from "../../../lib/controller/commands/command_router.ts";
import { NotController } from "../../../lib/controller/errors.ts";
import type { Proposals } from "../../../lib/controller/commands/proposals.ts";
import type { RemoteCommands } from "../../../lib/controller/commands/remote_commands.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { Overloaded } from "../../../lib/io/mod.ts";
import type { Raft } from "../../../lib/raft/mod.ts";
import type { MetadataCommand } from "../../../lib/state/mod.ts";

/** Runs a command on a remote leader that first fails with each of `errors`, and then replies. */
function runAfter(errors: Error[], { isUnclean = false, isDryRun = false } = {}): Promise<unknown> {
  const io = createMemoryIo({ onFatal() {} });
  const send = (_: unknown, { isRetry }: MetadataCommand) => {
    router.changed();
    return errors.length > 0 ? Promise.reject(errors.shift()) : Promise.resolve({ reply: isRetry ? "retried" : "done", index: 0 });
  };
  const router: CommandRouter = new CommandRouter({
    io,
    raft: { id: 1, leader: 2 } as Raft,
    proposals: {} as Proposals,
    remote: { send } as unknown as RemoteCommands,
    appliedIndex: () => 0,
  });
  return router.run({ kind: "electLeaders", partitions: null, isUnclean }, io.deadlines.in("test", 10_000), isDryRun);
}

test("CommandRouter reports an overloaded leader only if no earlier attempt may have taken effect", async () => {
  const overloaded = new Overloaded("metadata proposals", 0);
  await expect(runAfter([new NotController(null, false), overloaded])).rejects.toBe(overloaded);
  expect(await runAfter([new NotController(null, true), overloaded])).toBe("retried");
});

test("CommandRouter does not repeat an unclean election of all partitions that may have taken effect", async () => {
  const lost = new NotController(null, true);
  await expect(runAfter([lost], { isUnclean: true })).rejects.toBe(lost);
  expect(await runAfter([new NotController(null, false)], { isUnclean: true })).toBe("done");
});

test("CommandRouter does not mark a repeated dry run as a retry, because the first attempt has changed nothing", async () => {
  expect(await runAfter([new NotController(null, true)], { isDryRun: true })).toBe("done");
});
