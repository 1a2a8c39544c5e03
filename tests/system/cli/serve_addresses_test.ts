/** Messages of `serve` if a node cannot listen at its address in the list of voters. */
import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { finished, start } from "../../support/cli/program.ts";

setDefaultTimeout(60_000);

const folder = ownFolder("barnabas-addresses-");
afterAll(() => removeFolder(folder));

const serveAt = (address: string) =>
  finished(
    start(
      ["serve", "--node-id", "1", "--voters", `1@${address},2@127.0.0.1:1`, "--listen", "127.0.0.1:0", "--admin", "none", "--insecure"],
      {},
      "ignore",
      folder,
    ),
  );

test("serve says that another program listens at the address for other nodes", async () => {
  const other = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const { code, error } = await serveAt(`127.0.0.1:${other.port}`);
  other.stop(true);
  expect([code, error]).toEqual([78, expect.stringContaining("Check whether node 1 is already running")]);
});

test("serve explains an address in the list of voters that this machine does not have", async () => {
  // An address for documentation, which no machine has (RFC 5737).
  const { code, error } = await serveAt("192.0.2.1:9093");
  expect([code, error]).toEqual([78, expect.stringContaining('set "peer.listener" to an address of this machine')]);
});

test.each([["--admin", "--listen"], ["--listen", "--admin"]])("serve names only %s if its address is in use", async (flag, otherFlag) => {
  using other = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const { error } = await finished(start(["serve", flag, `127.0.0.1:${other.port}`, otherFlag, "127.0.0.1:0"], {}, "ignore", folder));
  expect(error).toContain(`with ${flag}`);
  expect(error).not.toContain(otherFlag);
});
