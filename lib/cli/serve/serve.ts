/** `barnabas serve`: loads the settings, starts a broker, and stops it at a signal. */
import {
  formatAddress,
  httpSchemeOf,
  isWildcard,
  type NodeSettings,
  parseAddress,
  parseCluster,
  parseListeners,
} from "../../config/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import { createRealIo, realClock } from "../../io/real/mod.ts";
import { broken } from "../../base/mod.ts";
import { DeadlineExceeded, IoFailed } from "../../io/mod.ts";
import { NotController, type RunningNode, SettingsRefused, StartInterrupted, startNode, tlsProblems } from "../../node/mod.ts";
import { slowChecksums, toNumberOrInfinity } from "../../protocol/mod.ts";
import { CorruptLog, DataDirectoryRefused } from "../../storage/mod.ts";
import { configureLog, type LogFormat, type LogLevel, logOf, LogRing } from "../../telemetry/mod.ts";
import { command } from "../framework/declare.ts";
import { ExitCode } from "../framework/exit.ts";
import { clientInstructions, usesOwnSecrets, writeClientFiles } from "../secrets/client_files.ts";
import { ensureSecrets } from "../secrets/directory.ts";
import { markSecured } from "../secrets/marker.ts";
import { FAULTS_NOTICE, SERVE_FLAGS, type ServeFlags, serveFlags } from "./serve_flags.ts";
import { logSettings, type ServeSettings, serveSettings, settingsReport } from "./serve_settings.ts";

export const serveCommand = command({
  name: "serve",
  summary: "run a broker",
  ownsProcess: true,
  flags: SERVE_FLAGS,
  arguments: {},
  examples: [
    { command: "barnabas serve", does: "on 127.0.0.1:9092, for this machine only, with data in ./data" },
    { command: "barnabas serve --topic orders:6:retention.ms=3600000 --topic clicks", does: "creates topics at the start" },
    { command: "barnabas serve --peer-listen 127.0.0.1:9093", does: "lets other nodes join" },
    { command: "barnabas serve --join 127.0.0.1:9093 --listen 127.0.0.1:9192 --admin 127.0.0.1:9744 --data data2", does: "adds a node" },
    { command: "barnabas serve --secure --listen :9092 --advertise kafka.example:9092", does: "for other machines, with TLS and logins" },
    {
      command: "barnabas serve --listen IN://127.0.0.1:9092 --listen OUT://0.0.0.0:19092 --advertise OUT://kafka.example:19092 --insecure",
      does: "also for other machines, on a trusted network",
    },
  ],
  run: ({ host }, { flags }) => serve(host, serveFlags(flags)),
});

/** Runs the broker until a signal, then ends the process. */
async function serve(host: HostProcess, flags: ServeFlags): Promise<void> {
  const settings = await startSettings(host, flags);
  const { config } = settings;
  const { loggingLevel, loggingFormat } = config.values;
  const logs = new LogRing();
  const log = configureLog({
    level: loggingLevel as LogLevel,
    ring: logs,
    format: loggingFormat === "auto" ? (host.isTerminal ? "text" : "json") : loggingFormat as LogFormat,
    write: (line) => host.writeError(line),
  });
  host.onUncaught((error) => {
    host.writeError(
      `Stopping at once because of a bug, please report it: ${error instanceof Error ? error.stack ?? error.message : String(error)}\n`,
    );
    host.exit(ExitCode.internal);
  });
  logSettings(settings);
  config.subscribe(() => log.setLevel(config.values.loggingLevel as LogLevel));
  const stopping = new AbortController();
  const asked = stopAsked(host).then(() => stopping.abort());
  // Use an absolute path, because clients receive it in DescribeLogDirs and do not know the working directory.
  const directory = host.absolutePath(config.values.logDirs);
  let node: RunningNode;
  try {
    const io = createRealIo({
      onFatal: (code, why) => {
        host.writeError(`Stopping at once: ${why}\n`);
        host.exit(code);
      },
      residentSoftLimitBytes: toNumberOrInfinity(config.values.memorySoftLimitBytes),
      ...config.values.memoryLimitBytes >= 0 && { memoryLimitBytes: toNumberOrInfinity(config.values.memoryLimitBytes) },
    });
    node = await startNode({
      io,
      config,
      directory,
      inMemory: false,
      topics: flags.topics,
      logs,
      interrupted: stopping.signal,
      checksCleanup: true,
    });
  } catch (error) {
    if (error instanceof StartInterrupted) host.exit(ExitCode.ok);
    refuse(host, error, config);
  }
  await markSecured(host, config.values);
  announce(host, node, wantsKafkaLines(settings), await introduceClients(host, node, settings));
  // Check this after the start, because the check loads a library, which would delay the start.
  node.services.io.timers.soon(warnOfSlowChecksums);
  await asked;
  try {
    await node.stop();
  } catch (error) {
    host.writeError(`Cannot stop in order: ${error instanceof Error ? error.message : String(error)}\n`);
    host.exit(ExitCode.internal);
  }
  host.exit(0);
}

/** Returns valid settings, after creating the secrets of --secure. Ends the process if they are invalid, and with --check. */
async function startSettings(host: HostProcess, flags: ServeFlags): Promise<ServeSettings> {
  const settings = await serveSettings(host, flags);
  const { config, problems, exitCode, secrets } = settings;
  if (flags.check) {
    const all = problems.length > 0 || secrets?.isMissing ? problems : await storeProblems(config);
    await host.write(settingsReport({ ...settings, problems: all }));
    host.exit(all.length > 0 ? exitCode : ExitCode.ok);
  }
  if (problems.length > 0) {
    host.writeError(`${problems.join("\n")}\n${exitCode === ExitCode.usage ? "Try: barnabas serve --help\n" : ""}`);
    host.exit(exitCode);
  }
  if (!secrets?.isMissing) return settings;
  await ensureSecrets(plainIo(), host, secrets.directory);
  return await startSettings(host, flags);
}

const plainIo = () => createRealIo({ onFatal: (_code, why) => broken(why) });

/** Writes the files for clients into the directory of --secure, and returns the settings to paste. */
async function introduceClients(host: HostProcess, node: RunningNode, { secrets, loaded, config }: ServeSettings): Promise<string> {
  const listener = node.listeners.find(({ securityProtocol }) => securityProtocol === "SASL_SSL");
  if (secrets === null || listener === undefined || !usesOwnSecrets(loaded)) return "";
  const { advertised, bound } = listener;
  const name = advertised?.host ?? bound.host;
  const urlOf = (address: RunningNode["adminAddress"]) =>
    address && `${httpSchemeOf(config.values)}://${formatAddress(isWildcard(address.host) ? name : address.host, address.port)}`;
  const target = {
    directory: secrets.directory,
    user: config.values.bootstrapUserName,
    bootstrap: formatAddress(name, advertised?.port || bound.port),
    registryUrl: urlOf(node.registryAddress),
  };
  const instructions = clientInstructions(target, urlOf(node.adminAddress));
  // The broker runs already, and is usable without these files.
  return await writeClientFiles(host, target).then(() => instructions, (error: Error) => `${error.message}\n`);
}

/** Loads the key stores and trust stores, and returns the reason why a start would refuse them. */
async function storeProblems(config: NodeSettings): Promise<readonly string[]> {
  const io = plainIo();
  const planned = parseListeners(config.values);
  return planned.ok ? await tlsProblems(io, config, planned.value, io.deadlines.in("check", 60_000)) : planned.problems;
}

/** A second stop signal within this time is ignored as a duplicate. Under `npm start`, a single Ctrl-C is delivered twice. */
const SAME_SIGNAL_MS = 1_000;

/** Resolves at the first stop signal, even if it arrives during the start. A later signal ends the process at once. */
function stopAsked(host: HostProcess): Promise<void> {
  return new Promise((resolve) => {
    let firstAt: number | null = null;
    host.onStopSignal((signal) => {
      firstAt ??= realClock.mono();
      if (realClock.mono() - firstAt >= SAME_SIGNAL_MS) host.exit(128 + (signal === "SIGINT" ? 2 : 15));
      resolve();
    });
  });
}

/** Errors of a failing or full disk. These errors may be temporary, so the exit code tells a supervisor to restart the broker. */
const DISK_ERRORS: ReadonlySet<string> = new Set(["EIO", "ENOSPC", "EDQUOT"]);

/** Prints why the broker cannot start and what to do, and exits. */
export function refuse(host: Pick<HostProcess, "writeError" | "exit">, error: unknown, config: NodeSettings): never {
  if (error instanceof SettingsRefused) {
    host.writeError(`${error.message}\n`);
    host.exit(ExitCode.config);
  }
  if (error instanceof DataDirectoryRefused) {
    host.writeError(`${error.message}\n`);
    host.exit(error.cause instanceof IoFailed && DISK_ERRORS.has(error.cause.code) ? ExitCode.internal : ExitCode.config);
  }
  if (error instanceof DeadlineExceeded) {
    const cluster = parseCluster(config.values);
    const isLocal = cluster.ok && cluster.value === null || error.isOnDisk;
    const advice = isLocal
      ? "The disk does not respond: check the system log"
      : "Check that the other nodes run, that they can reach this node, and that all disks respond";
    host.writeError(`Cannot start: ${error.message}. ${advice}, then start the broker again\n`);
    host.exit(ExitCode.internal);
  }
  if (error instanceof NotController) {
    host.writeError(`Cannot start: ${error.message}\n`);
    host.exit(ExitCode.internal);
  }
  if (error instanceof CorruptLog) {
    host.writeError(`${error.message}\n`);
    host.exit(ExitCode.damaged);
  }
  if (error instanceof IoFailed) {
    host.writeError(`${error.message}${adviceFor(error, config)}\n`);
    host.exit(DISK_ERRORS.has(error.code) ? ExitCode.internal : ExitCode.config);
  }
  host.writeError(`Cannot start: ${error instanceof Error ? error.stack ?? error.message : String(error)}\n`);
  return host.exit(ExitCode.internal);
}

/** Returns advice for an address or a directory that the broker cannot use. */
function adviceFor({ op, code, target }: IoFailed, { values }: NodeSettings): string {
  const cluster = parseCluster(values);
  const listen = cluster.ok && cluster.value !== null ? cluster.value.listen : null;
  const isVoter = cluster.ok && cluster.value?.voters.some(({ id }) => id === values.nodeId) === true;
  const isForPeers = listen !== null && target === formatAddress(listen.host, listen.port);
  const admin = parseAddress(values.adminListener);
  const isForAdmin = admin.ok && target.endsWith(`:${admin.value.port}`);
  const registry = parseAddress(values.schemaRegistryListener);
  const isForRegistry = values.schemaRegistryEnable && registry.ok && target.endsWith(`:${registry.value.port}`);
  switch (code) {
    case "EADDRINUSE":
      if (isForRegistry) return ": another program listens there, choose another address with --schema-registry-listen";
      if (isForPeers && !isVoter) return ": another program listens there, choose another address for other nodes with --peer-listen";
      return isForPeers
        ? `: another program listens there. Check whether node ${values.nodeId} is already running. Otherwise choose another port in the list of voters of all nodes`
        : `: another program listens there, choose another address ${isForAdmin ? "for the HTTP API with --admin" : "with --listen"}` +
          ". If that program is Barnabas, this node may already be running";
    case "EADDRNOTAVAIL":
    case "ENOTFOUND":
      return isForPeers && isVoter
        ? `: this machine does not have the address that node ${values.nodeId} has in the list of voters. If it is correct for the other nodes, set "peer.listener" to an address of this machine`
        : ": this machine does not have this address";
    case "EACCES":
      return op.startsWith("listen")
        ? ": this user may not listen there. A port below 1024 needs root or the capability CAP_NET_BIND_SERVICE"
        : `: this user may not use it (data directory "${values.logDirs}")`;
    default:
      return "";
  }
}

function warnOfSlowChecksums(): void {
  const cause = slowChecksums();
  if (cause === null) return;
  logOf("node")(
    "warn",
    "Checksums take ten times as long, because their native library cannot be loaded. It needs a directory for temporary files (TMPDIR) that is writable and not mounted noexec, SSE 4.2 on x86, and --allow-ffi in Deno",
    { cause },
  );
}

/**
 * Returns whether to imitate Apache Kafka's startup log lines, which Kafka test harnesses wait for. True if any setting comes from a
 * properties file or a `KAFKA_*` environment variable.
 */
const wantsKafkaLines = ({ loaded }: ServeSettings): boolean =>
  [...loaded.configured.values()].flat().some(({ source, where }) => source === "file" || where.startsWith("KAFKA_"));

/**
 * Prints the listener addresses, followed by "Barnabas is ready". Uses a single write, because later writes would fail if output is piped
 * to a program such as `head -1`.
 */
function announce(
  host: HostProcess,
  { services: { nodeId, settings }, listeners, adminAddress, registryAddress }: RunningNode,
  withKafkaLines: boolean,
  instructions: string,
): void {
  const lines = listeners.map(({ name, securityProtocol, bound, advertised }) => {
    // PLAINTEXT is the name of a listener that was given none. With --secure, it would mislead.
    const shown = name === "PLAINTEXT" ? securityProtocol : name;
    const address = advertised && formatAddress(advertised.host, advertised.port || bound.port);
    return `Listening for Kafka clients on ${shown}://${formatAddress(bound.host, bound.port)}${
      address ? `, advertised as ${address}` : ""
    }`;
  });
  const cluster = parseCluster(settings);
  if (cluster.ok && cluster.value !== null) {
    const { host, port } = cluster.value.advertised;
    lines.push(`This is node ${nodeId}. More nodes can join with --join ${formatAddress(host, port)}`);
  }
  if (adminAddress) {
    lines.push(`Console and HTTP admin on ${httpSchemeOf(settings)}://${formatAddress(adminAddress.host, adminAddress.port)}`);
  }
  if (registryAddress) {
    lines.push(`Schema registry on ${httpSchemeOf(settings)}://${formatAddress(registryAddress.host, registryAddress.port)}`);
  }
  if (settings.adminFaultsEnable) lines.push(FAULTS_NOTICE);
  if (instructions !== "") lines.push(instructions.slice(0, -1));
  if (withKafkaLines) {
    lines.push(
      `[BrokerServer id=${nodeId}] Transitioning from RECOVERY to RUNNING`,
      `[KafkaRaftServer nodeId=${nodeId}] Kafka Server started`,
      `[KafkaServer id=${nodeId}] started`,
    );
  }
  host.writeOut(`${[...lines, "Barnabas is ready"].join("\n")}\n`);
}
