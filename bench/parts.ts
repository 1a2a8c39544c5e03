/** The table of all benchmarks. The first comment of each file describes its arguments. */
import type { Part } from "../scripts/parts/part.ts";
import type { Tool } from "../scripts/parts/tools.ts";

const JAVA: readonly Tool[] = ["java", "javac"];
/** The load generator is a C program with the librdkafka of a Python package. */
const LIBRDKAFKA: readonly Tool[] = ["python3", "cc"];

/** Runs `bench/NAME.ts` with the executable. `taskset` gives the broker and the client a core each. */
function ofExecutable(name: string, about: string, limitMinutes: number, tools: readonly Tool[] = []): Part {
  return { ...inProcess(name, about, limitMinutes), needs: ["executable"], tools: ["taskset", ...tools] };
}

function inProcess(name: string, about: string, limitMinutes: number): Part {
  return { name, about, limitMinutes, command: `bun bench/${name.replaceAll("-", "_")}.ts` };
}

export const BENCHMARKS: readonly Part[] = [
  { name: "executable", about: "builds dist/barnabas", command: "npm run build", limitMinutes: 5 },
  // ── one node ──
  ofExecutable("raw-limits", "beside a minimal server that only writes and syncs", 20),
  ofExecutable("recovery", "the start after a kill or a stop", 20),
  ofExecutable("beside-kafka", "produce and fetch beside Apache Kafka", 30, [...JAVA, ...LIBRDKAFKA]),
  ofExecutable("security", "the cost of TLS and ACLs", 20, [...JAVA, ...LIBRDKAFKA]),
  ofExecutable("schemas", "the registry, and the check of schema ids", 10, LIBRDKAFKA),
  ofExecutable("transactions", "transactions beside Apache Kafka", 20, JAVA),
  ofExecutable("groups", "many groups, and a large one", 20, JAVA),
  ofExecutable("queues", "share groups beside Apache Kafka", 10, JAVA),
  ofExecutable("search", "searches over HTTP", 10),
  ofExecutable("console-sweep", "the requests of a web console", 10, JAVA),
  ofExecutable("bucket", "the cost of a bucket, and a restore", 10, LIBRDKAFKA),
  ofExecutable("client", "the client library beside other clients", 20, LIBRDKAFKA),
  ofExecutable("runtimes", "the broker in Bun, Node.js and Deno", 20),
  // ── clusters ──
  ofExecutable("cluster", "three nodes beside three of Apache Kafka", 30, [...JAVA, ...LIBRDKAFKA]),
  ofExecutable("forwarding", "a client that sends everything to one node", 15, LIBRDKAFKA),
  {
    ...ofExecutable("failover", "the wait of producers after each kind of fault", 30, [...JAVA, ...LIBRDKAFKA]),
    command: "for fault in kill terminate freeze killAll cut stallDisk; do bun bench/failover.ts $fault || exit; done",
  },
  ofExecutable("catch-up", "a node returns after a gigabyte", 15, LIBRDKAFKA),
  ofExecutable("moves", "a producer while partitions move", 10, LIBRDKAFKA),
  ofExecutable("repair", "the search for damage, and its repair", 15, LIBRDKAFKA),
  ofExecutable("tiering", "reads of 20 GB from a bucket, a join and a restore", 60, LIBRDKAFKA),
  // ── parts of the source code ──
  inProcess("storage-append", "appends beside a plain loop of write and sync", 10),
  inProcess("embed", "start and stop of a broker in a test", 5),
  inProcess("controller-scale", "the controller's work in large simulated clusters", 30),
  inProcess("tiering-catalog", "the catalog of tiered partitions after a year", 30),
  inProcess("sim", "seeds per minute of the simulator", 30),
];
