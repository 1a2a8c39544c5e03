/**
 * Installs clients with fixed versions into a cache folder. Each installer throws an error if the client is not available on this machine;
 * the runner then skips the client and prints the reason.
 */
import { cp, mkdir, mkdtemp, rename, rm } from "node:fs/promises";
import { existsSync, readdirSync, realpathSync } from "node:fs";
import { arch, homedir, platform } from "node:os";
import { basename, dirname, join } from "node:path";
import { mustRun, run } from "./process.ts";

const cache = process.env["BARNABAS_COMPAT_CACHE"] ?? join(homedir(), ".cache", "barnabas-compat");
const here = join(import.meta.dir, "../../compat");

async function folder(name: string): Promise<string> {
  const path = join(cache, name);
  await mkdir(path, { recursive: true });
  return path;
}

async function have(tool: string): Promise<boolean> {
  return (await run(["sh", "-c", `command -v ${tool}`])).exitCode === 0;
}

/** Installs a Debian package, if apt is available and allowed. */
async function debian(tool: string, pkg: string): Promise<void> {
  if (await have(tool)) return;
  if (!(await have("apt-get"))) throw new Error(`"${tool}" is not installed and there is no apt-get to install "${pkg}"`);
  await mustRun(["sh", "-c", `apt-get update -qq && apt-get install -y -qq ${pkg}`], {
    timeoutMs: 300_000,
    env: { DEBIAN_FRONTEND: "noninteractive" },
  });
}

/** Runs `install`, unless it has already filled `directory` with the versions that the file `versions` lists. */
async function unlessInstalled(versions: string, directory: string, install: () => Promise<unknown>): Promise<void> {
  const wanted = await Bun.file(versions).text();
  const marker = Bun.file(join(directory, ".installed"));
  if (await marker.exists() && await marker.text() === wanted) return;
  await install();
  await Bun.write(marker, wanted);
}

export async function kcat(): Promise<string> {
  await debian("kcat", "kcat");
  return "kcat";
}

/** Used to inject faults into system calls of a running process. */
export async function strace(): Promise<string> {
  await debian("strace", "strace");
  return "strace";
}

/** Installs Helm from conda-forge, unless the machine has it. Returns the command. */
export async function helm(): Promise<string> {
  if (await have("helm")) return "helm";
  return await fromCondaForge("helm", "kubernetes-helm", "4.2.0");
}

/** Installs SeaweedFS, which has an S3 server. Returns the command. */
export const seaweedFs = (): Promise<string> => fromCondaForge("weed", "seaweedfs", "4.18");

async function fromCondaForge(tool: string, pkg: string, version: string): Promise<string> {
  const prefix = join(await folder(tool), version);
  const program = join(prefix, "bin", tool);
  if (!existsSync(program)) {
    if (!(await have("micromamba"))) throw new Error(`${tool} is not installed and there is no micromamba to install it`);
    await mustRun(["micromamba", "create", "-y", "-p", prefix, "-c", "conda-forge", `${pkg}=${version}`], { timeoutMs: 180_000 });
  }
  return program;
}

/** Installs PostgreSQL, unless the machine has it. Returns the folder of its programs. */
export async function postgresql(): Promise<string> {
  const find = (): string | null => {
    // Debian does not put the server on the PATH.
    const root = "/usr/lib/postgresql";
    const folders = existsSync(root) ? readdirSync(root).map((version) => join(root, version, "bin")) : [];
    return Bun.which("initdb", { PATH: [process.env["PATH"], ...folders].join(":") });
  };
  if (find() === null) await debian("initdb", "postgresql");
  return dirname(realpathSync(find()!));
}

/** Installs the npm packages of a scenario from its lock file. Returns the folder with `node_modules`. */
export async function nodePackage(client: "kafkajs" | "openapi_client" | "platformatic" | "registry" | "testcontainers"): Promise<string> {
  const path = await folder(client);
  await unlessInstalled(join(here, client, "package-lock.json"), join(path, "node_modules"), async () => {
    for (const file of ["package.json", "package-lock.json"]) await cp(join(here, client, file), join(path, file));
    await mustRun(["npm", "ci", "--no-audit", "--no-fund", "--silent", "--ignore-scripts"], { cwd: path, timeoutMs: 180_000 });
  });
  return path;
}

/** Versions of Node.js that are tested. npm has them as packages. */
const NODE_VERSIONS = { node20: "20.20.2", node22: "22.23.3", node24: "24.21.0" } as const;
export type NodeVersion = keyof typeof NODE_VERSIONS;
export const isNodeVersion = (name: string): name is NodeVersion => name in NODE_VERSIONS;

/** Installs a version of Node.js. Returns the path of the executable. */
export async function node(name: NodeVersion): Promise<string> {
  const path = await folder(`node-${NODE_VERSIONS[name]}`);
  const system = `node-${platform()}-${arch()}`;
  const executable = join(path, "node");
  if (!existsSync(executable)) {
    // Two processes may install at once. With a rename, neither starts a file that the other is still writing.
    const own = await mkdtemp(join(path, "install-"));
    const install = ["npm", "install", "--prefix", own, "--no-audit", "--no-fund", "--silent", `${system}@${NODE_VERSIONS[name]}`];
    await mustRun(install, { timeoutMs: 180_000 });
    await rename(join(own, "node_modules", system, "bin/node"), executable);
    await rm(own, { recursive: true });
  }
  return executable;
}

/** Installs the client's requirements.txt in a virtual environment. Returns the path of its python. */
export async function python(client: "librdkafka" | "kafka_python" | "registry" | "helm" | "testcontainers"): Promise<string> {
  const path = await folder(client);
  const interpreter = join(path, "venv", "bin", "python");
  if (!existsSync(interpreter)) {
    if (!(await have("python3"))) throw new Error("python3 is not installed");
    await mustRun(["python3", "-m", "venv", join(path, "venv")], { timeoutMs: 120_000 });
  }
  const requirements = join(here, client, "requirements.txt");
  const install = () => mustRun([interpreter, "-m", "pip", "install", "-q", "-r", requirements], { timeoutMs: 300_000 });
  await unlessInstalled(requirements, join(path, "venv"), install);
  return interpreter;
}

/** Downloads Apache Kafka's command line tools from Maven Central. Returns the class path. */
export async function javaTools(): Promise<string> {
  if (!(await have("java"))) await debian("java", "openjdk-17-jre-headless");
  const path = await folder("java");
  const lib = join(path, "lib-4.4.0");
  if (!existsSync(lib)) {
    await debian("mvn", "maven");
    await cp(join(here, "java", "pom.xml"), join(path, "pom.xml"));
    await mustRun(["mvn", "-q", "-B", "dependency:copy-dependencies", `-DoutputDirectory=${lib}.part`], { cwd: path, timeoutMs: 600_000 });
    await mustRun(["mv", `${lib}.part`, lib]);
  }
  return `${lib}/*`;
}

/** Downloads the dependencies of the `pom.xml` in a folder, and installs a Java compiler. Returns the class path. */
export async function mavenDependencies(project: string): Promise<string> {
  await debian("javac", "openjdk-17-jdk-headless");
  const pom = join(project, "pom.xml");
  const path = await folder(`maven-${basename(project)}`);
  const lib = join(path, "lib");
  await unlessInstalled(pom, lib, async () => {
    await debian("mvn", "maven");
    await rm(lib, { recursive: true, force: true });
    await cp(pom, join(path, "pom.xml"));
    await mustRun(["mvn", "-q", "-B", "dependency:copy-dependencies", `-DoutputDirectory=${lib}`], { cwd: path, timeoutMs: 600_000 });
  });
  return `${lib}/*`;
}

/** Downloads one file from Maven Central, without its dependencies. @param artifact for example "org.apache.kafka:kafka-clients:3.9.1". */
export async function jar(artifact: string): Promise<string> {
  const [, name, version] = artifact.split(":");
  const path = join(await folder("java"), "jars");
  const file = join(path, `${name}-${version}.jar`);
  if (!existsSync(file)) {
    await debian("mvn", "maven");
    await mustRun(["mvn", "-q", "-B", "dependency:copy", `-Dartifact=${artifact}`, `-DoutputDirectory=${path}`], { timeoutMs: 300_000 });
  }
  return file;
}

/** Returns the class path of Apache Avro. The tools of Kafka include its dependencies, Jackson and SLF4J. */
export async function javaAvro(): Promise<string> {
  return `${await javaTools()}:${await jar("org.apache.avro:avro:1.12.2")}`;
}

/** Compiles a program for the Java client. Returns the class path that runs it. */
export async function compileJava(source: string | readonly string[], directory: string, classPath: string): Promise<string> {
  await debian("javac", "openjdk-17-jdk-headless");
  await mustRun([
    "javac",
    "-J-XX:TieredStopAtLevel=1",
    "-J-XX:+UseSerialGC",
    "-proc:none",
    "-cp",
    classPath,
    "-d",
    directory,
    ...[source].flat(),
  ], { timeoutMs: 120_000 });
  return `${directory}:${classPath}`;
}

export const FRANZ_GO_VERSION = "v1.22.2";
/** Makes the compiler faster. All builds use the same settings, so that they share Go's build cache. */
export const GO_BUILD = { flags: ["-gcflags=all=-dwarf=false", "-ldflags=-w"], env: { CGO_ENABLED: "0", GOGC: "400" } } as const;

/** Compiles the tests of franz-go's client. Returns the folder that contains `kgo.test`. */
export async function franzGoTests(): Promise<string> {
  const cwd = await franzGo();
  const { flags, env } = GO_BUILD;
  await mustRun(["go", "test", "-c", "-vet=off", ...flags, "-o", "kgo.test", "./pkg/kgo"], { cwd, env, timeoutMs: 600_000 });
  return cwd;
}

/** Compiles `main.go` of a folder in tests/compat inside the module of franz-go. Returns the path of the program. */
export async function franzGoProgram(name: string): Promise<string> {
  const cwd = join(await franzGo(), name);
  await cp(join(here, name, "main.go"), join(cwd, "main.go"));
  await mustRun(["go", "build", ...GO_BUILD.flags, "."], { cwd, env: GO_BUILD.env, timeoutMs: 600_000 });
  return join(cwd, name);
}

/** Compiles a folder in tests/compat that has its own `go.mod`. Returns the path of the program. */
export async function goProgram(name: string): Promise<string> {
  if (!(await have("go"))) throw new Error("go is not installed");
  const program = join(await folder(name), "program");
  const { flags, env } = GO_BUILD;
  await mustRun(["go", "build", "-buildvcs=false", ...flags, "-o", program], { cwd: join(here, name), env, timeoutMs: 600_000 });
  return program;
}

/** Downloads the modules that the `go.mod` of a folder in tests/compat names. Returns that folder. */
export async function goModules(name: string): Promise<string> {
  if (!(await have("go"))) throw new Error("go is not installed");
  await mustRun(["go", "mod", "download"], { cwd: join(here, name), timeoutMs: 300_000 });
  return join(here, name);
}

/** Copies franz-go out of the read-only module cache and returns its folder. */
export async function franzGo(): Promise<string> {
  if (!(await have("go"))) throw new Error("go is not installed");
  const path = join(await folder("franz-go"), FRANZ_GO_VERSION);
  if (!existsSync(path)) {
    await cp(await goModule(`github.com/twmb/franz-go@${FRANZ_GO_VERSION}`), path, { recursive: true });
    await mustRun(["chmod", "-R", "u+w", path]);
  }
  return path;
}

/** Compiles the tests of confluent-kafka-go's registry client. Returns the program, and the folder of their source. */
export async function confluentGoTests(): Promise<{ readonly program: string; readonly source: string }> {
  const program = join(await folder("confluent-kafka-go"), "schemaregistry.test");
  const source = join(await goModule("github.com/confluentinc/confluent-kafka-go/v2@v2.15.0"), "schemaregistry");
  const env = { ...GO_BUILD.env, CGO_ENABLED: "1" };
  await mustRun(["go", "test", "-c", "-vet=off", ...GO_BUILD.flags, "-o", program], { cwd: source, env, timeoutMs: 600_000 });
  return { program, source };
}

/** Downloads a version of a Go module. Returns its read-only folder. */
async function goModule(name: string): Promise<string> {
  const { stdout } = await mustRun(["go", "mod", "download", "-json", name], { cwd: cache, timeoutMs: 180_000 });
  return (JSON.parse(stdout) as { Dir: string }).Dir;
}
