/** The table of all checks. A part begins when the parts above it have ended: those of its own lane, and those of the lane `main`. */
import { existsSync, statfsSync } from "node:fs";
import type { Part } from "../parts/part.ts";

/** @param isLong whether to repeat more, as before a release. */
export function ciParts(isLong: boolean): readonly Part[] {
  return [...FIRST, ...longSuites(isLong), ...embedded(isLong), ...WITH_EXECUTABLE, ...CRASHES, ...otherClients(isLong), ...last(isLong)];
}

function check(name: string, about: string, command: string, limitMinutes: number, more: Partial<Part> = {}): Part {
  return { name, about, command, limitMinutes, ...more };
}

function tests(name: string, about: string, command: string, limitMinutes: number, more: Partial<Part> = {}): Part {
  return check(name, about, command, limitMinutes, { hasTests: true, ...more });
}

const needs = ["executable"];

/** Runs `tests/system/crash/NAME_crash.ts`. */
function crash(name: string, about: string, limitMinutes: number, more: Partial<Part> = {}): Part {
  return tests(name, about, `bun test ./tests/system/crash/${name.replaceAll("-", "_")}_crash.ts`, limitMinutes, { needs, ...more });
}

function seeds(suite: string, range: string): Part {
  const command = `dist/barnabas sim --suite ${suite} --seeds ${range}`;
  return check(`${suite}-seeds`, `the simulator's suite "${suite}"`, command, 30, { needs, lane: "idle" });
}

const FIRST: readonly Part[] = [
  // Always succeeds. The tests of a client try again, and skip it with the reason.
  check("install-clients", "downloads and compiles other people's clients", "bun tests/compat/run.ts --install; true", 15, {
    lane: "second",
  }),
  check("format", "deno fmt", "deno fmt --check", 1),
  check("lint", "deno lint", "deno lint", 1),
  check("types", "TypeScript", "tsc --noEmit -p . && tsc --noEmit -p console", 3),
  tests("quick", "unit tests, rules for the repository, smoke tests", "npm test", 8),
  check("jit", "the executable with the JIT compiler", "npm run build -- --jit && dist/barnabas sim --seed 1 && rm dist/barnabas", 2),
  check("executable", "builds dist/barnabas", "npm run build", 5),
];

/** Makes tests start the executable instead of the source code. */
const USE_EXECUTABLE = 'BARNABAS_EXECUTABLE="$PWD/dist/barnabas"';

/** The part "system" waits for a third of its time, which the idle lane uses. */
function longSuites(isLong: boolean): readonly Part[] {
  const compiler = `COMPILER_ROUNDS=${isLong ? 3 : 1} bun test ./tests/system/crash/compiler_crash.ts`;
  return [
    seeds("failover", "1-5"),
    seeds("transfer", "11-30"),
    seeds("bucket", "11-16"),
    tests("model", "the model of the election", "bun test ./tests/sim/model/election_model.ts", 25, {
      lane: "idle",
      tools: ["spin", "cc"],
    }),
    tests("compiler", "the executable against the source code", compiler, 25, { needs, lane: "idle" }),
    tests("system", "clusters, commands and pages", `${USE_EXECUTABLE} bun scripts/test.ts ./tests/system`, 15, { needs }),
    tests("sim", "seeds, saved scripts, planted bugs, fuzzer", `${USE_EXECUTABLE} bun scripts/test.ts ./tests/sim`, 15, { needs }),
    tests("chains", "the check of certificate chains, against OpenSSL", "bun test ./tests/sim/fuzz/chains_compat.ts", 2, {
      tools: ["openssl"],
    }),
  ];
}

function embedded(isLong: boolean): readonly Part[] {
  const runtimes = `bun tests/system/package/runtimes/run.ts ${isLong ? "" : "--short "}node22 deno`;
  return [
    tests("runtimes", "tests in Node.js and Deno", runtimes, 15, { lane: "second" }),
    check("embed-memory", "a thousand brokers in memory", "bun tests/system/embed/rounds.ts 1000", 10, { lane: "third" }),
    check("embed-disk", "three hundred brokers on a disk", "bun tests/system/embed/rounds.ts 300 disk", 7),
  ];
}

const WITH_EXECUTABLE: readonly Part[] = [
  tests("console", "the web console in Chromium", "bun test --timeout 120000 ./tests/system/console/*_browser.ts", 15, {
    lane: "third",
    tools: ["chromium"],
  }),
  tests("seaweedfs", "the bucket in a real S3 server", "bun test ./tests/system/bucket/seaweed_fs_compat.ts", 10, {
    needs,
    lane: "second",
  }),
  check("release-smoke", "the test of a release", "node tests/system/package/release/smoke.mjs dist/barnabas", 3, { needs, isLong: true }),
];

/** These tests mostly wait, and leave enough processor time for the other lanes. */
const CRASHES: readonly Part[] = [
  crash("operations", "the statements of the page about operations", 5),
  crash("doctor", "doctor with real faults", 3, { tools: ["python3", "cc"] }),
  crash("kill9", "kill -9 under load", 6, { tools: ["python3"] }),
  crash("history", "the simulator's oracles with real clients", 7, { tools: ["python3"] }),
  crash("failover", "a node of a cluster fails", 7, { tools: ["python3", "java", "cc"] }),
  crash("lost-data", "old copies and rescue", 5, { tools: ["python3"] }),
  crash("availability", "stalled disks and cut links", 5, { tools: ["python3", "cc"] }),
  crash("transactions", "transactions while nodes fail", 7, { tools: ["python3", "javac"] }),
  crash("elastic", "growing and shrinking", 7, { tools: ["python3", "javac"] }),
  crash("upgrade", "a rolling upgrade from an earlier commit", 5, { lane: "second", tools: ["python3"] }),
  crash("damaged-files", "starts with damaged files", 5, { lane: "third" }),
  crash("process-faults", "limits and signals", 5, { tools: ["prlimit"] }),
  crash("hostile-clients", "garbage and floods", 5),
  crash("repair", "repair from other nodes", 2, { tools: ["python3"] }),
  crash("direct-io", "kills between direct writes", 2),
  crash("disk-faults", "failing system calls", 5, { tools: ["strace"] }),
];

function otherClients(isLong: boolean): readonly Part[] {
  // The part "failover" has already used Java with a cluster.
  const ofCluster = isLong
    ? "COMPAT_CLUSTER=1 bun tests/compat/run.ts kafkajs librdkafka franz_go java"
    : "COMPAT_CLUSTER=1 FRANZ_GO_ONLY_SHARE_GROUPS=1 bun tests/compat/run.ts kafkajs librdkafka franz_go";
  const deploy = "bun test ./tests/compat/deploy/helm/chart_compat.ts ./tests/compat/deploy/systemd_compat.ts";
  return [
    tests("docker", "image and compose files", "bun test ./tests/compat/deploy/docker_compat.ts", 15, { needs, lane: "second" }),
    tests("deploy", "Helm chart and systemd unit", deploy, 7, { needs, lane: "second" }),
    check("npm-package", "the package in Node.js, with vitest and jest", "bun tests/system/package/install.ts", 15, { lane: "third" }),
    tests("clients", "other people's clients", "bun tests/compat/run.ts", 25, { needs }),
    tests("cluster-clients", "other people's clients with a cluster", ofCluster, 15, { needs }),
  ];
}

function last(isLong: boolean): readonly Part[] {
  // Three flooded nodes can stall the one disk that they share, which is a reason for a fencing. Memory gives the same verdict each time.
  const setting = isLong ? "OVERLOAD_SECONDS=300 " : hasRoomInMemory() ? "TMPDIR=/dev/shm " : "";
  const smallDisks = 'SMALL_DISK_MIB=1024 bun test ./tests/system/bucket/seaweed_fs_compat.ts -t "small disks"';
  const long = { needs, isLong: true };
  return [
    // Takes both processors, and no node may be fenced.
    tests("overload", "all kinds of floods at once", `${setting}bun test ./tests/system/crash/overload_crash.ts`, 8, {
      needs,
      isAlone: true,
    }),
    tests("small-disks", "10 GiB on disks of 1 GiB", smallDisks, 35, long),
    tests("kubernetes", "the chart and the plain files", "bun test ./tests/compat/deploy/kubernetes_compat.ts", 40, long),
    tests("go-registry", "Confluent's registry client for Go", "bun test ./tests/compat/registry/confluent_go_long.ts", 15, {
      ...long,
      tools: ["go", "cc"],
    }),
    tests("applications", "Kafka Connect, Flink and Spring Boot", "bun test ./tests/compat/applications/*/*_compat.ts", 20, long),
  ];
}

function hasRoomInMemory(): boolean {
  if (!existsSync("/dev/shm")) return false;
  const { bavail, bsize } = statfsSync("/dev/shm");
  return bavail * bsize > 4e9;
}
