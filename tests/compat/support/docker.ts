/** Builds the image and runs containers with the `docker` on the PATH. */
import { afterAll, beforeAll } from "bun:test";
import { existsSync } from "node:fs";
import { cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import manifest from "../../../package.json" with { type: "json" };
import { eventually } from "../../support/wait.ts";
import { type Finished, mustRun, run } from "../../support/processes/process.ts";

export const PROJECT = resolve(import.meta.dir, "../../..");
export const EXECUTABLE = join(PROJECT, "dist/barnabas");
/** The tag that Testcontainers accepts. See docs/develop/testcontainers.md. */
export const TAG = `8.${manifest.version}`;
export const IMAGE = `barnabas-test-${process.pid}:${TAG}`;
const BUILD_MS = 600_000;

export const docker = async (...words: readonly string[]): Promise<string> =>
  (await mustRun(["docker", ...words], { timeoutMs: BUILD_MS })).stdout.trim();

/** Returns whether this machine can run the image. Otherwise prints why the tests of `what` are skipped. */
export async function hasDocker(what: string): Promise<boolean> {
  const reason = await obstacle();
  if (reason !== null) console.log(`${what}: skipped: ${reason}`);
  return reason === null;
}

async function obstacle(): Promise<string | null> {
  if (!existsSync(EXECUTABLE)) return "there is no executable, run npm run build";
  if (Bun.which("docker") === null) return "docker is not installed";
  for (const words of [["version"], ["buildx", "version"], ["compose", "version"]]) {
    const { exitCode, stderr } = await run(["docker", ...words]);
    if (exitCode !== 0) return `"docker ${words.join(" ")}" fails: ${stderr.split("\n")[0]}`;
  }
  return null;
}

/** Builds `IMAGE` before the tests, and removes it after them. On Linux, dist/barnabas replaces the first stage of the Dockerfile. */
export function useImage(): void {
  beforeAll(async () => {
    if (process.platform !== "linux") return void await docker("build", "--tag", IMAGE, PROJECT);
    const stage = await mkdtemp(join(tmpdir(), "barnabas-stage-"));
    try {
      await cp(EXECUTABLE, join(stage, "src/dist/barnabas"));
      await docker("build", "--build-context", `build=${stage}`, "--tag", IMAGE, PROJECT);
    } finally {
      await rm(stage, { recursive: true });
    }
  }, BUILD_MS);
  afterAll(() => docker("image", "rm", "--force", "--no-prune", IMAGE), BUILD_MS);
}

export class Container implements AsyncDisposable {
  readonly id: string;

  private constructor(id: string) {
    this.id = id;
  }

  /**
   * Starts a container of `IMAGE`, and waits until the broker is ready.
   * @param options options of `docker run`.
   * @param flags the words after the name of the image.
   */
  static async start(options: readonly string[], flags: readonly string[] = []): Promise<Container> {
    const container = new Container(await docker("run", "--detach", ...options, IMAGE, ...flags));
    try {
      await eventually("the start", async () => (await container.log()).includes("Barnabas is ready") || null);
      return container;
    } catch (cause) {
      const log = await container.log();
      await container[Symbol.asyncDispose]();
      throw new Error(`The container does not start: ${log}`, { cause });
    }
  }

  exec(line: string): Promise<Finished> {
    return run(["docker", "exec", this.id, "bash", "-c", line]);
  }

  async log(): Promise<string> {
    const { stdout, stderr } = await mustRun(["docker", "logs", this.id]);
    return stdout + stderr;
  }

  /** Stops the container with its stop signal, and returns its exit code. */
  async stop(): Promise<number> {
    await docker("stop", this.id);
    return Number(await docker("wait", this.id));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await docker("rm", "--force", "--volumes", this.id);
  }
}
