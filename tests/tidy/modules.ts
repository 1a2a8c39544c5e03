/**
 * Lists which module may import which other module or package, each with the reason. Anything else is forbidden. A new import between modules needs a
 * line here and a page in docs/decisions. Every module may import `base`.
 */
import { dirname, join } from "node:path/posix";
import type { Source } from "./source.ts";

/** Names with the reason why the import is needed. */
type Reasons = Readonly<Record<string, string>>;

export interface Module {
  /** Other modules that it may import, through their `mod.ts`. */
  readonly imports: Reasons;
  /** Other modules of which it may import only types. */
  readonly types?: Reasons;
  /** Packages and runtime modules that it may import. */
  readonly packages?: Reasons;
}

export const MODULES: Readonly<Record<string, Module>> = {
  // ── pure logic: no I/O, clock, timers or randomness ──
  base: { imports: {} },
  protocol: {
    imports: {},
    packages: {
      "@node-rs/crc32": "fast CRC-32C",
      "snappyjs": "snappy compression",
      "node:zlib": "gzip and zstd with a limit on their output",
      "node:crypto": "the hashes of SCRAM",
      "node:module": "loads the packages above on first use",
    },
  },
  formats: {
    imports: { protocol: "headers and varints of records" },
    packages: {
      "@cfworker/json-schema": "validates JSON schemas and records",
      "@eslint-community/regexpp": "parses the patterns of JSON schemas",
      "node:crypto": "the GUIDs of schemas",
      "node:buffer": "bytes of records as numbers and text",
      "@msgpack/msgpack": "MessagePack records",
      "cborg": "CBOR records",
      "lossless-json": "JSON with 64-bit numbers",
      "@bufbuild/protobuf*": "Protobuf schemas and records",
      "node:module": "loads the packages above on first use",
    },
  },
  config: {
    imports: { protocol: "Kafka's names of errors and config sources" },
    types: {
      state: "reads configs from the metadata image",
      storage: "converts topic settings to log settings",
      io: "converts TLS settings to its options",
    },
    packages: { "re2js": "matches the subjects of certificates with mapping rules" },
  },
  raft: { imports: { protocol: "node ids" } },
  state: { imports: { protocol: "records, ids and error names" } },
  // ── infrastructure: only `io` uses the machine ──
  io: {
    imports: {},
    packages: {
      "node:*": "the machine",
      "bun:*": "the machine",
      "node-forge": "decrypts PKCS#12 stores and PKCS#8 keys, and encodes certificates",
      "@std/streams/*": "limits and collects streams",
      "aws4fetch": "signs requests to S3",
      "@aws-sdk/credential-provider-node": "finds the credentials of profiles and roles",
      "core-js/*": "functions that Node.js lacks",
    },
  },
  telemetry: {
    imports: { io: "the clock" },
    packages: {
      "@logtape/logtape": "logging by category",
      "prom-client": "the Prometheus format",
    },
  },
  storage: {
    imports: {
      io: "disk, deadlines, buffers",
      telemetry: "logs and metrics",
      protocol: "headers of record batches",
    },
    types: { raft: "entries and hard state that it stores" },
  },
  peers: {
    imports: { io: "net, timers, buffers", telemetry: "logs", protocol: "framing and messages" },
  },
  client: {
    imports: { io: "net, deadlines", telemetry: "logs and metrics", protocol: "messages", version: "sent in ApiVersions requests" },
  },
  // ── server roles ──
  replication: {
    imports: {
      io: "deadlines, buffers",
      telemetry: "logs and metrics",
      storage: "logs of partitions",
      protocol: "record batches and error names",
      config: "a topic's settings",
      state: "assignment of partitions to brokers",
    },
    types: { peers: "connections to other nodes" },
  },
  controller: {
    imports: {
      io: "deadlines, random ids",
      peers: "connections for Raft messages and commands",
      telemetry: "logs and metrics",
      storage: "stores the Raft log",
      protocol: "error names, messages between nodes",
      config: "validates configs",
      raft: "runs it",
      state: "runs the metadata state machine",
    },
  },
  coordinator: {
    imports: {
      io: "deadlines, timers, random ids",
      telemetry: "logs and metrics",
      protocol: "record batches of its partitions",
      config: "its settings",
      state: "runs the groups state machine",
    },
    packages: {
      "re2js": "matches topics with the regular expressions of consumer groups",
      "node:module": "loads the package above on first use",
    },
    types: {
      replication: "partitions of __consumer_offsets",
      controller: "creates __consumer_offsets",
      storage: "results of reads and appends",
    },
  },
  broker: {
    imports: {
      io: "net, deadlines, buffers",
      telemetry: "logs and metrics",
      protocol: "messages",
      config: "describes and changes configs",
      state: "the metadata image",
      storage: "error_mapping.ts converts its errors to Kafka's",
      replication: "error_mapping.ts converts its errors to Kafka's",
      coordinator: "names of its topics",
      controller: "error_mapping.ts converts its errors to Kafka's",
    },
    types: { raft: "status for DescribeQuorum", peers: "connections for forwarded requests" },
    packages: { "re2js": "regular expressions of clients", "jose": "verifies the tokens of OAUTHBEARER", "oauth4webapi": "single sign-on" },
  },
  // ── the basis of features ──
  http: {
    imports: {
      broker: "logins, permissions, and requests to other nodes",
      config: "addresses, and the settings that delete records",
      io: "deadlines, timers",
      protocol: "ids and error names",
      state: "the metadata image",
      telemetry: "logs",
    },
    types: { controller: "results of metadata changes", replication: "the partition of a request" },
    packages: {
      "@std/async/lazy": "loads routes on first use",
      "hono": "routes",
      "hono/*": "routes",
      "@hono/zod-openapi": "validation and the OpenAPI document",
    },
  },
  diagnosis: {
    imports: {
      broker: "reads the state of a node",
      client: "probes advertised addresses",
      config: "judges settings",
      http: "its routes",
      io: "deadlines, timers",
      protocol: "ids, record batches",
      state: "the metadata image",
      telemetry: "logs",
      version: "compares the versions of nodes",
    },
    types: { controller: "facts of other nodes", feature: "facts of features" },
    packages: { "@hono/zod-openapi": "the schemas of its routes" },
  },
  feature: {
    imports: {},
    types: { broker: "handlers", http: "routes", io: "the deadline of a stop", telemetry: "metrics" },
  },
  // ── features ──
  registry: {
    imports: {
      broker: "reads and writes `_schemas`, checks permissions and produced records",
      config: "limits for the batches that it checks",
      formats: "parses and compares schemas, decodes and encodes records",
      http: "its routes",
      io: "deadlines, timers",
      protocol: "record batches and error names",
      state: "the metadata image, and the protection of `_schemas`",
      telemetry: "logs",
      version: "shows the version",
    },
    types: { feature: "implements it" },
    packages: { "hono": "its REST API", "@hono/zod-openapi": "validates request bodies" },
  },
  search: {
    imports: {
      broker: "reads partitions",
      formats: "decodes records",
      http: "its routes",
      io: "deadlines, timers",
      protocol: "record batches",
      registry: "the schemas of records",
      state: "the metadata image",
    },
    types: { feature: "implements it", replication: "reads partitions" },
    packages: { "@hono/zod-openapi": "the schemas of its routes", "@marcbachmann/cel-js": "filters", "re2js": "regular expressions" },
  },
  queues: {
    imports: {
      broker: "handlers, and requests to other nodes",
      config: "the settings of groups",
      controller: "errors of metadata changes",
      diagnosis: "findings, and the age of records",
      http: "its routes",
      io: "deadlines, timers",
      protocol: "messages and record batches",
      registry: "decodes jobs and dead letters",
      search: "reads records and shows them as JSON",
      state: "runs the delivery windows",
      storage: "the errors of reads",
      telemetry: "logs and metrics",
    },
    types: { coordinator: "stores positions", feature: "implements it", replication: "reads partitions" },
    packages: { "@hono/zod-openapi": "the schemas of its routes" },
  },
  bucket: {
    imports: {
      broker: "the services of a node, and requests to other nodes",
      config: "its settings, and those that delete records",
      diagnosis: "findings",
      http: "its routes",
      storage: "the errors of reads, and the search by timestamp",
      io: "the object store, deadlines, timers",
      protocol: "record batches and error names",
      state: "the metadata image, and the records of groups",
      telemetry: "logs",
    },
    types: { controller: "creates restored topics", feature: "implements it", replication: "reads and fills partitions" },
    packages: { "@hono/zod-openapi": "the schemas of its routes" },
  },
  transfer: {
    imports: {
      client: "reads and writes clusters",
      config: "which settings delete records, and which a copy needs",
      io: "the files of backups, deadlines",
      protocol: "record batches and messages",
      registry: "finds the mirrored schemas that would not work",
      state: "cuts the windows of share groups to the copied records",
    },
  },
  // ── entry points ──
  admin: {
    imports: {
      client: "chooses the partition for a key",
      http: "the routes of the core",
      diagnosis: "mounts its routes, and shows the lag of groups",
      bucket: "the routes of the cluster and of settings include it",
      queues: "the routes of groups include queues",
      search: "reads records and shows them as JSON",
      formats: "types and errors of schemas",
      registry: "serves its REST API, decodes and encodes records",
      broker: "the services that it shows and controls",
      config: "settings and addresses",
      io: "the HTTP listener",
      protocol: "ids, error names, record batches, assignments of members",
      state: "the metadata image, the keys of quotas",
      telemetry: "metrics and logs",
      version: "shows the version",
    },
    types: {
      feature: "mounts the routes and metrics of features",
      controller: "metadata changes, facts of other nodes",
      coordinator: "groups",
      replication: "state of partitions",
    },
    packages: {
      "@std/async/lazy": "loads routes on first use",
      "hono": "routes",
      "hono/*": "routes",
      "@hono/zod-openapi": "validation and the OpenAPI document",
    },
  },
  cli: {
    imports: {
      node: "`serve` runs a broker",
      diagnosis: "`doctor` judges the advertised addresses as a node does",
      search: "filters records",
      config: "flags are settings",
      io: "the process and the real machine",
      storage: "exit code for a rejected data directory",
      telemetry: "configures logging",
      version: "shows the version",
      client: "commands for any Kafka cluster",
      transfer: "`backup`, `restore` and `mirror`",
      bucket: "`bucket status` and `verify` read a bucket without a cluster",
      formats: "decodes and encodes records",
      protocol: "names of APIs, calculations with offsets",
      sim: "`sim` runs the simulator",
    },
    types: { admin: "responses of the HTTP API" },
    packages: { "@std/cli/*": "parses flags", "@std/async/pool": "limits parallel requests" },
  },
  sim: {
    imports: {
      node: "runs whole brokers",
      diagnosis: "checks findings",
      client: "workloads use the real client",
      transfer: "runs backups, restores and mirrors",
      bucket: "checks the content of the bucket",
      formats: "workloads write records with schemas",
      config: "tuning knobs are settings",
      controller: "runs the metadata quorum with several voters",
      peers: "runs the connections between voters",
      io: "implements it",
      protocol: "ids, record batches, and requests that the client cannot send",
      raft: "settings and invariants",
      replication: "runs partitions without a network",
      state: "compares the metadata of nodes",
      storage: "runs storage without a broker",
      telemetry: "log lines are part of the trace",
    },
    types: { admin: "replaces the metrics of the process" },
  },
  // ── single files in lib ──
  version: { imports: {} },
  node: {
    imports: Object.fromEntries(
      [
        "admin",
        "broker",
        "bucket",
        "config",
        "controller",
        "coordinator",
        "diagnosis",
        "feature",
        "io",
        "peers",
        "protocol",
        "queues",
        "registry",
        "replication",
        "search",
        "state",
        "storage",
        "telemetry",
        "version",
      ]
        .map(
          (name) => [name, "creates all parts of a broker"],
        ),
    ),
  },
  embed: {
    imports: {
      node: "runs a broker",
      broker: "writes and reads records, and computes lag",
      config: "options are settings",
      io: "the real machine, or files in memory",
      telemetry: "logs",
      state: "the metadata image, and moves of partitions",
      protocol: "encodes and decodes records for tests",
      client: "chooses the partition for a key, and checks arguments and records",
    },
    types: {
      controller: "source of events",
      coordinator: "source of events",
      replication: "watches partitions for new records",
    },
  },
  connect: { imports: { client: "creates clients", io: "the real machine" } },
};

/** Folders that are pure although their module is not, with the modules and packages that they may import. */
const PURE_FOLDERS: Readonly<Record<string, readonly string[]>> = {
  "lib/registry/state/": ["formats"],
  "lib/search/filter/": ["protocol", "@marcbachmann/cel-js", "re2js"],
};

/** Files directly in `lib`, and the module that each belongs to. */
const MODULE_OF_FILE: Readonly<Record<string, string>> = {
  "lib/embed.ts": "embed",
  "lib/connect.ts": "connect",
  "lib/feature.ts": "feature",
  "lib/version.ts": "version",
};

/** Files that define shared interfaces. Other modules may import types from them directly. */
const INTERFACES =
  /^lib\/(?:io\/(?:io|deadline|errors|buffers)|raft\/types|state\/machine|state\/metadata\/image|storage\/(?:types|errors)|replication\/(?:types|errors)|controller\/types|coordinator\/types|broker\/(?:handler|services)|protocol\/(?:ids|errors|int64))\.ts$/;

/** Files that other modules may import although they are not `mod.ts`, with the reason. */
const OTHER_ENTRY_POINTS: Readonly<Record<string, string>> = {
  "lib/io/real/process.ts": "arguments, exit and memory of the process; only for entry points",
  "lib/io/real/console_page.ts": "the page of the web console; loaded on first use",
  "lib/io/real/read_whole.ts": "needs web streams; loaded on first use",
  "lib/io/real/microtasks.ts": "runs promise continuations; only for the simulator",
  "lib/bucket/feature.ts": "a node without a bucket loads only this",
  "lib/registry/http/app.ts": "the listener of the registry; loaded without the routes of /v1",
  "lib/telemetry/metrics.ts": "large, and therefore loaded on first use",
  "lib/telemetry/contract.ts": "loaded together with metrics.ts",
};

/** Files that may choose between the real machine and a simulated one. */
const CHOOSES_MACHINE = /^(?:main\.ts|lib\/cli\/.*|lib\/embed(?:\/cluster\/cluster)?\.ts|lib\/connect\.ts)$/;

export function moduleOf(path: string): string | null {
  return MODULE_OF_FILE[path] ?? /^lib\/([^/]+)\//.exec(path)?.[1] ?? null;
}

/** Returns the forbidden imports of a file in `lib`. */
export function forbiddenImports(file: Source, modules: Readonly<Record<string, Module>> = MODULES): readonly string[] {
  const from = moduleOf(file.path);
  if (from === null) return [`${file.path}: belongs to no module`];
  const module = modules[from];
  if (module === undefined) return [`${file.path}: module "${from}" is missing in tests/tidy/modules.ts`];
  return file.imports.flatMap((one) => {
    const problem = problemOfPurity(file.path, one.specifier) ??
      (one.specifier.startsWith(".") ? problemOfModule(file.path, from, module, one) : problemOfPackage(module, one.specifier));
    return problem === null ? [] : [`${file.path}:${one.line}: ${problem}`];
  });
}

function problemOfPurity(path: string, specifier: string): string | null {
  const [folder, modules] = Object.entries(PURE_FOLDERS).find(([folder]) => path.startsWith(folder)) ?? [];
  if (folder === undefined) return null;
  const target = specifier.startsWith(".") ? join(dirname(path), specifier) : "";
  const isAllowed = target.startsWith(folder) ||
    [...modules!, "base"].some((name) => target === `lib/${name}/mod.ts` || specifier === name);
  return isAllowed ? null : `${folder} is pure: it may import only its own files and ${modules!.join(", ")}`;
}

function problemOfModule(path: string, from: string, module: Module, { specifier, typeOnly }: Source["imports"][number]): string | null {
  const target = join(dirname(path), specifier);
  if (target === "package.json" && from === "version") return null;
  const chooses = CHOOSES_MACHINE.test(path) || ((from === "admin" || from === "sim") && target in OTHER_ENTRY_POINTS);
  if (/^lib\/io\/real\//.test(target) && from !== "io" && !chooses) {
    return `only main.ts, cli and embed may use lib/io/real`;
  }
  const to = moduleOf(target);
  if (to === from) return null;
  if (to === null) return `"${specifier}" leaves lib`;
  const allowed = to === "base" || to in module.imports || (typeOnly && to in (module.types ?? {}));
  if (!allowed) return `"${from}" may not import "${to}"${to in (module.types ?? {}) ? " except for types" : ""}`;
  const isEntryPoint = /\/mod\.ts$/.test(target) || target in MODULE_OF_FILE || target in OTHER_ENTRY_POINTS;
  if (isEntryPoint || (typeOnly && INTERFACES.test(target))) return null;
  return `"${specifier}" is inside module "${to}": import its mod.ts`;
}

function problemOfPackage(module: Module, specifier: string): string | null {
  const allowed = Object.keys(module.packages ?? {});
  const isAllowed = allowed.some((name) => name === specifier || (name.endsWith("*") && specifier.startsWith(name.slice(0, -1))));
  return isAllowed ? null : `this module may not import the package "${specifier}"`;
}

/** Returns errors in the table itself: import cycles, unknown modules and missing reasons. */
export function tableErrors(modules: Readonly<Record<string, Module>> = MODULES): readonly string[] {
  const problems: string[] = [];
  for (const [name, module] of Object.entries(modules)) {
    for (const [to, reason] of [...Object.entries(module.imports), ...Object.entries(module.types ?? {})]) {
      if (!(to in modules)) problems.push(`"${name}" may import "${to}", which does not exist`);
      if (reason.trim() === "") problems.push(`"${name}" may import "${to}" without a reason`);
    }
  }
  const done = new Set<string>();
  const visit = (name: string, way: readonly string[]) => {
    if (way.includes(name)) return void problems.push(`cycle: ${[...way.slice(way.indexOf(name)), name].join(" → ")}`);
    if (done.has(name)) return;
    for (const to of Object.keys(modules[name]?.imports ?? {})) visit(to, [...way, name]);
    done.add(name);
  };
  for (const name of Object.keys(modules)) visit(name, []);
  return problems;
}

/** Returns circles of files that import each other, also for types or on first use. Reports at least one circle of each tangle. */
export function importCircles(files: readonly Source[]): readonly string[] {
  const importsOf = new Map(files.map(({ path, imports }) => [path, imports.map(({ specifier }) => join(dirname(path), specifier))]));
  const circles: string[] = [];
  const done = new Set<string>();
  const visit = (path: string, way: readonly string[]): void => {
    if (way.includes(path)) return void circles.push([...way.slice(way.indexOf(path)), path].join(" → "));
    if (done.has(path)) return;
    for (const imported of importsOf.get(path) ?? []) visit(imported, [...way, path]);
    done.add(path);
  };
  for (const { path } of files) visit(path, []);
  return circles;
}
