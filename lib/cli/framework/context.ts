/** The context of a running command: process, I/O, output and cluster clients. */
import type {
  AdminApi,
  ClientOptions,
  Cluster,
  ConsumerApi,
  ConsumerOptions,
  JobHandler,
  ProducerApi,
  ProducerOptions,
  RunningWorker,
  WorkerHost,
  WorkerOptions,
} from "../../client/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import type { Io } from "../../io/mod.ts";
import type { Output } from "./output.ts";

/** Parsed values of the flags that commands share. `declare.ts` declares these flags. */
export interface CommonValues {
  readonly quiet: boolean;
  readonly "no-color": boolean;
  readonly help: boolean;
  /** The address of the cluster, from the flag or any other source. */
  readonly bootstrap: string;
  readonly timeout: number;
  readonly "command-config": string | null;
  readonly profile: string | null;
  readonly "command-property": readonly string[];
  readonly yes: boolean;
  readonly json: boolean;
}

/** The addresses that the user has given with a flag, a variable or a profile. Defaults are not included. */
export interface Addresses {
  readonly bootstrap: string | null;
  readonly adminUrl: string | null;
  readonly registryUrl: string | null;
}

/** The options of a client that come from the client properties. */
export type PropertyOptions = Pick<ClientOptions, "clientId" | "ssl" | "sasl">;

/** Creates and owns a command's Kafka clients, configured by --bootstrap and --timeout. `close` closes all of them. */
export interface Clients {
  readonly bootstrap: string;
  readonly timeoutMs: number;
  /** True after a broker has responded. */
  readonly wasReached: boolean;
  cluster(): Promise<Cluster>;
  /** Returns the id of the cluster that has responded first. */
  clusterId(): Promise<string | null>;
  /** Returns a pool in which "any" broker is a bootstrap server, as long as one responds. The advertised addresses may not work from here. */
  entryPoint(): Promise<Cluster>;
  admin(): Promise<AdminApi>;
  producer(options: Omit<ProducerOptions, keyof ClientOptions>): Promise<ProducerApi>;
  consumer(options: Omit<ConsumerOptions, keyof ClientOptions>): Promise<ConsumerApi>;
  worker(options: Omit<WorkerOptions, keyof ClientOptions>, handler: JobHandler, host: WorkerHost): Promise<RunningWorker>;
  close(): Promise<void>;
}

export interface Context {
  readonly host: HostProcess;
  readonly io: Io;
  readonly out: Output;
  readonly common: CommonValues;
  readonly addresses: Addresses;
  readonly clientOptions: PropertyOptions;
  /** The login for the schema registry, if it differs from that for the cluster. */
  readonly registryLogin?: PropertyOptions["sasl"];
  /**
   * Clients for the cluster of this command. Creating a client throws `CommandFailed` with `ExitCode.unreachable` if no broker responds.
   */
  readonly clients: Clients;
  /** Creates clients for another cluster or with another timeout. The caller must close them. */
  readonly clientsOf: (bootstrap: string, timeoutMs: number, options?: PropertyOptions) => Clients;
  /** Aborted on Ctrl-C or SIGTERM. Commands that set `endsWhenInterrupted` watch this signal to stop cleanly. */
  readonly interrupted: AbortSignal;
}
