/** Creates the context of a command with real I/O. The client module is loaded on first use. */
import { createRealIo } from "../../io/real/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import { RealClients } from "./clients.ts";
import type { CommonValues, Context, PropertyOptions } from "./context.ts";
import { ExitCode } from "./exit.ts";
import type { Output } from "./output.ts";

export interface ContextDependencies {
  readonly host: HostProcess;
  readonly out: Output;
  readonly common: CommonValues;
  readonly clientOptions: PropertyOptions;
  readonly interrupted: AbortSignal;
}

/** Function that creates the context of a command. Tests pass their own function. */
export type OpenContext = (needs: ContextDependencies) => Omit<Context, "addresses" | "registryLogin">;

export const openContext: OpenContext = ({ host, out, common, clientOptions, interrupted }) => {
  const io = createRealIo({
    onFatal: (_, why) => {
      host.writeError(`Stopping at once: ${why}\n`);
      host.exit(ExitCode.internal);
    },
  });
  const clientsOf = (bootstrap: string, timeoutMs: number, options = clientOptions) => new RealClients(io, bootstrap, timeoutMs, options);
  return { host, io, out, common, clientOptions, interrupted, clientsOf, clients: clientsOf(common.bootstrap ?? "", common.timeout ?? 0) };
};
