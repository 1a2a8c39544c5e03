/**
 * Runs the examples of a documentation page: its shell blocks in order, in one empty folder, with `barnabas` on the PATH. The tests compare their
 * output with the page.
 *
 * - A block that begins with `barnabas serve` or `barnabas cluster start` starts a program that keeps running. All other `sh` blocks must end with
 *   exit code 0.
 * - `export BARNABAS_COMMAND_CONFIG=…` also applies to the following blocks.
 * - The second `barnabas cluster start` first stops all running programs, as Ctrl-C does.
 * - A `text` block directly after a shell block contains its output. In this block, `…` stands for any text.
 * - Free ports replace the default ports of the page.
 * - A block after the comment `<!-- not run: reason -->` is skipped.
 *
 * Runs the source code, or the executable at BARNABAS_EXECUTABLE.
 */
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import type { Subprocess } from "bun";
import { createRealIo } from "../../../lib/io/real/mod.ts";
import { chooseFreePorts } from "../free_cluster_ports.ts";
import { freePorts } from "../free_ports.ts";
import { linesUntil } from "../lines.ts";
import { PROGRAM_WORDS } from "../cli/program.ts";

export interface Block {
  readonly language: string;
  readonly text: string;
  /** Line number of the first line of the text, starting with 1. */
  readonly line: number;
  readonly isRun: boolean;
}

const COMMAND_MS = 60_000;
/** Replacement for machines without curl: prints the response for the URL in the last argument. */
const CURL = "process.stdout.write(await (await fetch(process.argv.at(-1))).text())";
/** With bash, a block also fails if a command in the middle of a pipe fails. */
const SHELL = Bun.which("bash") === null ? ["sh", "-eu", "-c"] : ["bash", "-euo", "pipefail", "-c"];

export function blocksOf(markdown: string): readonly Block[] {
  const blocks: Block[] = [];
  const lines = markdown.split("\n");
  for (let at = 0; at < lines.length; at++) {
    const fence = /^```(\w*)/.exec(lines[at]!);
    if (fence === null) continue;
    const end = lines.indexOf("```", at + 1);
    const before = lines.slice(0, at).findLast((line) => line.trim() !== "") ?? "";
    blocks.push({
      language: fence[1]!,
      text: lines.slice(at + 1, end).join("\n"),
      line: at + 2,
      isRun: !before.startsWith("<!-- not run:"),
    });
    at = end;
  }
  return blocks;
}

/** Returns whether the output matches the `text` block of the page. Ignores blanks at the beginning and at the end. */
export function shows(shown: string, printed: string): boolean {
  const pattern = shown.trim().split("…").map((part) => part.replace(/[.*+?^${}()|[\]\\]/g, "\\$&")).join("[^]*?");
  return new RegExp(`^${pattern}$`).test(printed.trim());
}

export class PageRun implements AsyncDisposable {
  readonly #folder: string;
  /** Addresses in the page, and the addresses that replace them. */
  readonly #addresses: Map<string, string>;
  readonly #env: Record<string, string | undefined>;
  readonly #servers: Subprocess[] = [];
  /** Addresses of the nodes that `barnabas cluster start` has started, or null. */
  #cluster: string | null = null;

  private constructor(folder: string, ports: { readonly kafka: number; readonly http: number }) {
    this.#folder = folder;
    this.#addresses = new Map([["127.0.0.1:9092", `127.0.0.1:${ports.kafka}`], ["127.0.0.1:9644", `127.0.0.1:${ports.http}`]]);
    this.#env = { ...process.env, PATH: `${join(folder, ".bin")}${delimiter}${process.env["PATH"]}`, NO_COLOR: "1" };
  }

  static async open(): Promise<PageRun> {
    const folder = await mkdtemp(join(tmpdir(), "barnabas-page-"));
    const [kafka, http] = freePorts(2);
    const run = new PageRun(folder, { kafka: kafka!, http: http! });
    await run.#command("barnabas", `exec ${PROGRAM_WORDS} "$@"`);
    if (Bun.which("curl") === null) await run.#command("curl", `exec ${process.execPath} -e '${CURL}' "$@"`);
    return run;
  }

  async #command(name: string, script: string): Promise<void> {
    const path = join(this.#folder, ".bin", name);
    await Bun.write(path, `#!/bin/sh\n${script}\n`);
    await Bun.spawn(["chmod", "+x", path]).exited;
  }

  /** Runs a block. Returns its standard output and standard error. @throws {Error} if the block fails. */
  async run(block: Block): Promise<string> {
    const script = this.#here(block.text);
    if (script.startsWith("barnabas cluster start")) return await this.#startCluster(script);
    if (script.startsWith("barnabas serve") && !script.includes("--check")) {
      const listens = script.includes("--config") ? "" : this.#here("--listen 127.0.0.1:9092 --admin 127.0.0.1:9644");
      return this.#there(await this.#start(`${script.replace(/\s+#.*$/m, "")} ${listens}`, "Barnabas is ready"));
    }
    this.#env["BARNABAS_COMMAND_CONFIG"] ??= /^export BARNABAS_COMMAND_CONFIG=(\S+)/m.exec(script)?.[1];
    const child = Bun.spawn([...SHELL, `exec 2>&1\n${script}`], {
      cwd: this.#folder,
      env: { ...this.#env, BARNABAS_BOOTSTRAP: this.#cluster ?? this.#here("127.0.0.1:9092") },
      stdin: "ignore",
      stdout: "pipe",
      stderr: "inherit",
      timeout: COMMAND_MS,
      killSignal: "SIGKILL",
    });
    const [out, code] = await Promise.all([new Response(child.stdout).text(), child.exited]);
    if (code !== 0) throw new Error(`Line ${block.line} ends with exit code ${code}:\n${script}\n${out}`);
    return this.#there(out);
  }

  /** Writes a file that the page shows. */
  async write(name: string, text: string): Promise<void> {
    await writeFile(join(this.#folder, name), this.#here(text));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop();
    await rm(this.#folder, { recursive: true, force: true });
  }

  async #stop(): Promise<void> {
    for (const server of this.#servers.splice(0)) {
      server.kill("SIGTERM");
      await server.exited;
    }
  }

  /** Starts three nodes. The page shows the default ports, and the nodes use free ones. */
  async #startCluster(script: string): Promise<string> {
    await this.#stop();
    const directory = join(this.#folder, "cluster");
    await mkdir(directory, { recursive: true });
    if (this.#cluster === null) await chooseFreePorts(createRealIo({ onFatal: (_, why) => console.error(why) }), directory);
    const printed = await this.#start(script, "Ctrl-C stops all nodes");
    this.#cluster = /(?:BARNABAS_BOOTSTRAP=|--bootstrap-server )(\S+)/.exec(printed)![1]!;
    for (const [at, address] of this.#cluster.split(",").entries()) this.#addresses.set(`127.0.0.1:${9092 + at}`, address);
    return this.#there(printed);
  }

  /** Starts a program that keeps running. Resolves with its output when it has printed `ready`. */
  async #start(script: string, ready: string): Promise<string> {
    const server = Bun.spawn(["sh", "-c", `exec ${script}`], {
      cwd: this.#folder,
      env: this.#env,
      stdin: "ignore",
      stdout: "pipe",
      stderr: "inherit",
    });
    this.#servers.push(server);
    const { text, found } = await linesUntil(server.stdout, new RegExp(ready));
    if (!found) throw new Error(`"${script}" ended:\n${text}`);
    return text;
  }

  #here(text: string): string {
    return [...this.#addresses].reduce((changed, [page, used]) => changed.replaceAll(page, used), text);
  }

  #there(text: string): string {
    return [...this.#addresses].reduce((changed, [page, used]) => changed.replaceAll(used, page), text);
  }
}
