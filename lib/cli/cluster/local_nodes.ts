/**
 * The nodes of a cluster on this machine, for `barnabas cluster start`. Each node has a properties file. Ports remain the same from start
 * to start, unless another program has taken one of them meanwhile.
 */
import { formatAddress, parseAddress, parseProperties } from "../../config/mod.ts";
import { type Io, IoFailed } from "../../io/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import { CommandFailed, ExitCode } from "../framework/exit.ts";

export const NODES = 3;
const HOST = "127.0.0.1";
const LISTEN_MS = 5_000;

const PURPOSES = ["kafka", "http", "peers", "registry"] as const;
type Ports = Readonly<Record<(typeof PURPOSES)[number], number>>;
/** Default ports of node 1. Node 2 adds 1 to each port, and node 3 adds 2. */
const FIRST_PORTS: Ports = { kafka: 9092, http: 9644, peers: 9192, registry: 8081 };

export interface LocalNode {
  readonly id: number;
  readonly ports: Ports;
  /** Path of the data directory. The node's settings, log and process id are in `<path>.properties`, `<path>.log` and `<path>.pid`. */
  readonly path: string;
}

export const addressOf = (port: number): string => formatAddress(HOST, port);

/** Returns whether the node uses its default Kafka and HTTP ports. */
export const hasUsualPorts = ({ id, ports }: LocalNode): boolean =>
  ports.kafka === FIRST_PORTS.kafka + id - 1 && ports.http === FIRST_PORTS.http + id - 1;

/**
 * Chooses the ports of all nodes and writes their properties files. Uses the ports of the last start again if they are free.
 * @param directory absolute path.
 */
export async function prepareNodes(io: Io, host: HostProcess, directory: string): Promise<readonly LocalNode[]> {
  const ids = Array.from({ length: NODES }, (_, at) => at + 1);
  const texts = await Promise.all(ids.map((id) => storedProperties(host, `${directory}/node-${id}`)));
  const stored = ids.map((id, at) => storedPorts(texts[at]!, `${directory}/node-${id}`));
  const taken: (() => void)[] = [];
  const nodes: LocalNode[] = [];
  let isUnchanged = true;
  for (const [at, id] of ids.entries()) {
    const ports: Record<string, number> = {};
    for (const purpose of PURPOSES) {
      const wanted = stored[at]?.[purpose] ?? FIRST_PORTS[purpose] + at;
      const { port, release } = await freePort(io, wanted);
      taken.push(release);
      ports[purpose] = port;
      isUnchanged &&= port === stored[at]?.[purpose];
    }
    nodes.push({ id, ports: ports as Ports, path: `${directory}/node-${id}` });
  }
  for (const release of taken) release();
  if (isUnchanged) return nodes;
  for (const [at, node] of nodes.entries()) {
    await host.writeText(`${node.path}.properties`, propertiesOf(node, nodes, texts[at]!));
  }
  return nodes;
}

/** Returns the properties files that `prepareNodes` would write, but with the default ports. Changes nothing. */
export function plannedProperties(host: HostProcess, directory: string): Promise<readonly string[]> {
  const nodes = Array.from({ length: NODES }, (_, at): LocalNode => ({
    id: at + 1,
    ports: {
      kafka: FIRST_PORTS.kafka + at,
      http: FIRST_PORTS.http + at,
      peers: FIRST_PORTS.peers + at,
      registry: FIRST_PORTS.registry + at,
    },
    path: `${directory}/node-${at + 1}`,
  }));
  return Promise.all(nodes.map(async (node) => propertiesOf(node, nodes, await storedProperties(host, node.path))));
}

/** Returns the ids of nodes that are already running. A running node has locked its data directory. */
export async function runningNodes(io: Io, directory: string): Promise<readonly number[]> {
  const deadline = io.deadlines.in("find running nodes", LISTEN_MS);
  const running: number[] = [];
  for (let id = 1; id <= NODES; id++) {
    try {
      (await io.disk.lock(`${directory}/node-${id}/lock`, deadline)).release();
    } catch (error) {
      if (!(error instanceof IoFailed) || (error.code !== "EWOULDBLOCK" && error.code !== "ENOENT")) throw error;
      if (error.code === "EWOULDBLOCK") running.push(id);
    }
  }
  return running;
}

/** The lines that `propertiesOf` writes. All other lines are the user's. */
const GENERATED_LINES =
  /^(?:# Node \d+ of a cluster|[ \t]*(?:node\.id|controller\.quorum\.voters|listeners|(?:admin|schema\.registry)\.listener|log\.dirs)[ \t=:]).*\r?\n?/gm;

/** Returns the text of a node's properties file. Keeps the user's lines of the `stored` text. */
function propertiesOf({ id, ports, path }: LocalNode, nodes: readonly LocalNode[], stored: string): string {
  const voters = nodes.map((node) => `${node.id}@${addressOf(node.ports.peers)}`).join(",");
  return `# Node ${id} of a cluster on this machine. "barnabas cluster start" writes the next six lines again if a port is in use.
node.id=${id}
controller.quorum.voters=${voters}
listeners=PLAINTEXT://${addressOf(ports.kafka)}
admin.listener=${addressOf(ports.http)}
schema.registry.listener=${addressOf(ports.registry)}
log.dirs=${path.replaceAll("\\", "\\\\")}
${stored.replace(GENERATED_LINES, "")}`;
}

/** Returns the content of a node's properties file, or an empty text if the file is missing. */
function storedProperties(host: HostProcess, path: string): Promise<string> {
  return host.readText(`${path}.properties`).catch((error: Error & { readonly code?: string }) => {
    if (error.code === "ENOENT") return "";
    throw new CommandFailed(`Cannot read the settings of a node: ${error.message}. Choose another directory with --data`, ExitCode.config);
  });
}

/** Returns the ports in a node's properties file, or null if the file lacks one or was written for a different data directory. */
function storedPorts(text: string, path: string): Ports | null {
  const values = new Map(parseProperties(text).lines.map(({ name, value }) => [name, value]));
  if (values.get("log.dirs") !== path) return null;
  const portOf = (address: string | undefined): number | null => {
    const parsed = parseAddress(address ?? "");
    return parsed.ok ? parsed.value.port : null;
  };
  const kafka = portOf(values.get("listeners"));
  const http = portOf(values.get("admin.listener"));
  const voter = values.get("controller.quorum.voters")?.split(",").find((voter) => voter.startsWith(`${values.get("node.id")}@`));
  const peers = portOf(voter?.split("@")[1]);
  const registry = portOf(values.get("schema.registry.listener"));
  return kafka === null || http === null || peers === null || registry === null ? null : { kafka, http, peers, registry };
}

/**
 * Reserves the port `wanted`, or any free port if `wanted` is in use. Keeps the port bound until `release` is called, so that it is not
 * chosen for another node.
 */
async function freePort(io: Io, wanted: number): Promise<{ readonly port: number; release(): void }> {
  const listen = async (port: number) => {
    const deadline = io.deadlines.in("find a free port", LISTEN_MS);
    const listener = await io.net.listen({ host: HOST, port }, (socket) => {
      socket.destroy();
      return { onData() {}, onDrain() {}, onClose() {} };
    }, deadline);
    return { port: listener.address.port, release: () => listener.close() };
  };
  try {
    return await listen(wanted);
  } catch (error) {
    if (error instanceof IoFailed && error.code === "EADDRINUSE") return await listen(0);
    throw error;
  }
}
