/** Starts the executable with an empty schema registry, for the test suite of a client. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { launch } from "../../support/processes/broker.ts";

export async function startRegistry() {
  const directory = await mkdtemp(join(tmpdir(), "barnabas-compat-"));
  const broker = await launch(directory, ["--schema-registry-listen", "127.0.0.1:0"]);
  return {
    ...broker,
    directory,
    async [Symbol.asyncDispose]() {
      await broker.stop();
      await rm(directory, { recursive: true, force: true });
    },
  };
}
