/** Runs a command line in this process, with a fake process and a fake cluster, and records the output. */
import type {
  AdminApi,
  Cluster,
  ConsumerApi,
  ConsumerOptions,
  ProducerApi,
  ProducerOptions,
  TopicPartition,
} from "../../../lib/client/mod.ts";
import { failureOf } from "../../../lib/client/errors.ts";
import type { OpenContext } from "../../../lib/cli/framework/open_context.ts";
import type { Clients } from "../../../lib/cli/framework/context.ts";
import type { Command } from "../../../lib/cli/framework/declare.ts";
import { commandLine } from "../../../lib/cli/mod.ts";
import { runCommand } from "../../../lib/cli/framework/run.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { type HostProcess, hostProcess } from "../../../lib/io/real/process.ts";

export interface Ended {
  readonly out: string;
  readonly error: string;
  readonly code: number;
}

export interface World {
  /** True to use real clients, which connect to `BARNABAS_BOOTSTRAP`. */
  readonly isReal?: boolean;
  /** Command to run. Default: the one that the first argument names. */
  readonly command?: Command;
  readonly admin?: Partial<AdminApi>;
  readonly cluster?: Partial<Cluster>;
  readonly producer?: Partial<ProducerApi>;
  readonly consumer?: Partial<ConsumerApi>;
  /** Receives the options with which the command creates its consumer. */
  readonly onConsumer?: (options: Partial<ConsumerOptions>) => void;
  readonly onProducer?: (options: Partial<ProducerOptions>) => void;
  readonly env?: Readonly<Record<string, string>>;
  readonly input?: string;
  /** True if standard input stays open after `input`. */
  readonly isInputOpen?: boolean;
  readonly files?: Readonly<Record<string, string>>;
  readonly directories?: readonly string[];
  /** Receives the content of new files, by path. Absent: writing a file fails. */
  readonly written?: Map<string, string>;
  /** Answer to a question on the terminal. Absent: there is no terminal. */
  readonly answer?: string;
  readonly isOutTerminal?: boolean;
  readonly http?: HostProcess["getHttp"];
  /** Number of writes to standard output that succeed. Later ones fail with EPIPE. */
  readonly writesMax?: number;
  /** Called with each write to standard error. */
  readonly onError?: (text: string) => void;
  /** Receives a function that sends a signal to the process. */
  readonly onSignals?: (send: (signal: string) => void) => void;
}

export async function runWith(world: World, ...args: readonly string[]): Promise<Ended> {
  let [out, error] = ["", ""];
  let writes = 0;
  const decoder = new TextDecoder();
  const exited = Promise.withResolvers<number>();
  const bytes = async function* (text: string | undefined): AsyncIterable<Uint8Array> {
    if (text === undefined) throw Object.assign(new Error("ENOENT: no such file"), { code: "ENOENT" });
    if (text !== "") yield new TextEncoder().encode(text);
  };
  const host: HostProcess = {
    args,
    env: world.env ?? {},
    isTerminal: world.answer !== undefined,
    isInTerminal: world.answer !== undefined,
    isOutTerminal: world.isOutTerminal ?? false,
    columns: () => 100,
    textWidth: (text) => text.length,
    writeOut: (text) => void (out += text),
    writeError: (text) => {
      error += text;
      world.onError?.(text);
    },
    write: async (chunk) => {
      if (++writes > (world.writesMax ?? Infinity)) throw Object.assign(new Error("write EPIPE"), { code: "EPIPE" });
      out += typeof chunk === "string" ? chunk : decoder.decode(chunk);
    },
    readIn: async function* () {
      yield* bytes(world.input ?? "");
      if (world.isInputOpen) await new Promise(() => undefined);
    },
    readFile: (path) => bytes(world.files?.[path]),
    fileBytes: async (path) => {
      if (world.directories?.includes(path)) return null;
      if (world.files?.[path] === undefined) throw Object.assign(new Error("ENOENT: no such file"), { code: "ENOENT" });
      return world.files[path].length;
    },
    writeNewFile: async (path, written) => {
      if (world.written === undefined) throw new Error("no disk here");
      if (world.written.has(path)) throw Object.assign(new Error("file already exists"), { code: "EEXIST" });
      world.written.set(path, decoder.decode(written));
    },
    writeText: () => Promise.reject(new Error("no disk here")),
    startAgain: () => Promise.reject(new Error("no other processes here")),
    absolutePath: (path) => path,
    readText: async (path) => world.files?.[path] ?? (world.isReal ? await hostProcess.readText(path) : ""),
    ask: async (question) => {
      error += question;
      return world.answer ?? null;
    },
    getHttp: world.http ?? (world.isReal ? hostProcess.getHttp : () => Promise.reject(new Error("nothing listens"))),
    onTerminalClosed: () => {},
    onStopSignal: (stop) => world.onSignals?.(stop),
    watchStall: () => Promise.resolve({ begins: () => {}, ends: () => {} }),
    onUncaught: () => undefined,
    exit: (exitCode) => {
      exited.resolve(exitCode);
      throw new Error(`exit ${exitCode}`);
    },
  };
  const io = createMemoryIo({ onFatal: (_, why) => void (error += why) });
  const clientsOf = (bootstrap: string, timeoutMs: number): Clients => ({
    bootstrap,
    timeoutMs,
    wasReached: true,
    admin: async () =>
      given<AdminApi>("admin", {
        describeQuorum: () => Promise.reject(failureOf("UNSUPPORTED_VERSION", "describe the quorum")),
        ...world.admin,
      }),
    cluster: async () => given("cluster", world.cluster),
    clusterId: async () => "fake-id",
    entryPoint: async () =>
      given("cluster", { call: () => Promise.reject(failureOf("UNSUPPORTED_VERSION", "use the API")), ...world.cluster }),
    producer: async (options) => {
      world.onProducer?.(options);
      return given("producer", world.producer);
    },
    consumer: async (options) => {
      world.onConsumer?.(options);
      return given("consumer", world.consumer);
    },
    worker: () => Promise.reject(new Error("The fake cluster has no share groups")),
    close: async () => undefined,
  });
  const open: OpenContext = ({ out, common, clientOptions, interrupted }) => {
    const clients = clientsOf(common.bootstrap ?? "", common.timeout ?? 0);
    return { host, io, out, common, clientOptions, interrupted, clientsOf, clients };
  };
  const running = world.command === undefined
    ? commandLine(host, world.isReal ? undefined : open)
    : runCommand(host, world.command.name, world.command, args, world.isReal ? undefined : open);
  return { code: await Promise.race([exited.promise, running]), out, error };
}

/** Returns the id of a real cluster. */
export async function clusterIdAt({ bootstrapServers }: { readonly bootstrapServers: string }): Promise<string> {
  return JSON.parse((await runWith({ isReal: true }, "cluster", "info", "--json", "-b", bootstrapServers)).out).clusterId;
}

/** Returns a fake client. Calls of functions that the test has not defined throw an error. */
function given<T extends object>(name: string, part: Partial<T> | undefined): T {
  return new Proxy((part ?? {}) as T, {
    get: (target, property) => {
      if (property === "then") return undefined;
      if (property in target) return target[property as keyof T];
      throw new Error(`The test gave no ${name}.${String(property)}`);
    },
  });
}

/** Returns a fake consumer that reads one record for each offset from `start` to `end`, without `end`. */
export function consumerOf(partition: TopicPartition, start: number, end: number): Partial<ConsumerApi> {
  const record = { ...partition, timestamp: 0, timestampType: "create", key: null, value: null, headers: [], leaderEpoch: 0 } as const;
  return {
    assign: () => undefined,
    pause: () => undefined,
    resume: () => undefined,
    seek: async () => undefined,
    close: async () => undefined,
    position: () => end,
    poll: async () => Array.from({ length: end - start }, (_, at) => ({ ...record, offset: start + at })),
  };
}
