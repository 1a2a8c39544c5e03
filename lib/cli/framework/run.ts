/** Runs one command: parses its arguments, creates its context, handles signals and returns the exit code. */
import type { HostProcess } from "../../io/real/process.ts";
import type { ClientConfig } from "./client_config.ts";
import type { Addresses, CommonValues, Context } from "./context.ts";
import { type Command, DEFAULT_BOOTSTRAP } from "./declare.ts";
import { endOf } from "./errors.ts";
import { CommandFailed, ExitCode, UsageError } from "./exit.ts";
import { commandHelp } from "./help.ts";
import { diagnosed } from "./majority.ts";
import type { OpenContext } from "./open_context.ts";
import { Output } from "./output.ts";
import { parseCommand } from "./parse.ts";

const NO_CONFIG: ClientConfig = {
  options: {},
  registryLogin: undefined,
  addresses: { bootstrap: null, adminUrl: null, registryUrl: null },
};

/** Runs the command and prints its error, if any. @returns the exit code. @throws {UsageError} if the command line is invalid. */
export async function runCommand(
  host: HostProcess,
  path: string,
  command: Command,
  words: readonly string[],
  open?: OpenContext,
): Promise<number> {
  const values = parseCommand(command, words, host.env);
  if (values.flags["help"] === true) {
    await host.write(commandHelp(path, command, host.columns()));
    return ExitCode.ok;
  }
  const config = command.connects ? await (await import("./client_config.ts")).loadClientConfig(host, values.flags) : null;
  const { options: clientOptions, registryLogin, addresses } = config ?? NO_CONFIG;
  refuseHalfAddress(command, addresses);
  const common = { ...values.flags, bootstrap: config === null ? "" : addresses.bootstrap ?? DEFAULT_BOOTSTRAP } as unknown as CommonValues;
  const out = new Output(host, {
    json: common.json === true,
    quiet: common.quiet === true,
    color: common["no-color"] !== true && host.env["TERM"] !== "dumb",
  });
  if (command.ownsProcess) {
    await command.run({ host } as Context, values);
    return ExitCode.ok;
  }
  const openContext = open ?? (await import("./open_context.ts")).openContext;
  const stopped = stopSignals(host, command.endsWhenInterrupted === true);
  const context = { ...openContext({ host, out, common, clientOptions, interrupted: stopped.signal }), registryLogin, addresses };
  try {
    await command.run(context, values);
    return stopped.exitCode() ?? ExitCode.ok;
  } catch (error) {
    const { message, exitCode } = command.connects ? await diagnosed(context, error) : endOf(error, context.clients.bootstrap);
    if (message !== "") out.error(message);
    return stopped.exitCode() ?? exitCode;
  } finally {
    await closed(context, out);
  }
}

/** Closes the command's Kafka clients. A failure here does not change the exit code. */
async function closed(context: Context, out: Output): Promise<void> {
  try {
    await context.clients.close();
  } catch (error) {
    if (!(error instanceof CommandFailed)) {
      out.note(`Cannot close the connections: ${error instanceof Error ? error.message : String(error)}`);
    }
  }
}

/**
 * Makes Ctrl-C and SIGTERM exit the process. If `endsByItself` is true, the first of them only aborts the returned `signal`, so that the
 * command can stop cleanly.
 */
function stopSignals(host: HostProcess, endsByItself: boolean): { readonly signal: AbortSignal; exitCode(): number | null } {
  const controller = new AbortController();
  let exitCode: number | null = null;
  host.onStopSignal((signal) => {
    const again = exitCode !== null;
    exitCode = 128 + (signal === "SIGINT" ? 2 : 15);
    if (again || !endsByItself) host.exit(exitCode);
    controller.abort();
  });
  return { signal: controller.signal, exitCode: () => exitCode };
}

/** Keeps a command that deletes data away from the default address, if the user has named another cluster only by its HTTP API. */
function refuseHalfAddress({ isDestructive, flags }: Command, { bootstrap, adminUrl }: Addresses): void {
  const canUseHttp = "url" in flags || "registry" in flags;
  if (!isDestructive || canUseHttp || bootstrap !== null || adminUrl === null) return;
  const advice = 'Add "--bootstrap HOST:PORT", set BARNABAS_BOOTSTRAP, or add bootstrap.servers to the profile';
  throw new UsageError(`This command needs the address of a broker, but only that of the HTTP API is set ("${adminUrl}"). ${advice}`);
}
