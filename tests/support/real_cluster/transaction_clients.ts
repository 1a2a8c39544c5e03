/** Client processes of the transaction tests, and the problems that they find. */
import { join } from "node:path";
import { python } from "../processes/install.ts";
import { eachLine } from "../lines.ts";
import { JAVA } from "../processes/java.ts";

const WAIT_MS = 90_000;

export class Clients {
  readonly problems: string[] = [];
  readonly #directory: string;
  readonly #running = new Set<Bun.Subprocess>();
  #wake: () => void = () => {};

  /** @param directory working directory of the processes, and place of their logs. */
  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Starts a process, and calls `onLine` for each line of its output. It is a problem if the process ends before `stop` or `expectEnd`. */
  start(name: string, command: readonly string[], onLine: (line: string) => void): Bun.Subprocess {
    const log = join(this.#directory, `${name}.log`);
    const child = Bun.spawn([...command], { cwd: this.#directory, stdin: "ignore", stdout: "pipe", stderr: Bun.file(log) });
    this.#running.add(child);
    const read = async (): Promise<void> => {
      await eachLine(child.stdout, (line) => {
        onLine(line);
        this.#wake();
      });
      await child.exited;
      if (this.#running.has(child)) this.problem(`the ${name} ended with ${child.exitCode}: ${(await Bun.file(log).text()).slice(-2_000)}`);
    };
    read().catch((error: unknown) => this.problem(String(error)));
    return child;
  }

  /** Starts a Java program. @param classPath includes the program. */
  startJava(classPath: string, program: string, flags: readonly string[], onLine: (line: string) => void, name = program): Bun.Subprocess {
    const java = [...JAVA, `-Djava.io.tmpdir=${this.#directory}`];
    return this.start(name, [...java, "-cp", classPath, program, ...flags], onLine);
  }

  /** Starts a librdkafka consumer that reads committed records. `onLine` gets `partition offset key value`. */
  async startReader(bootstrap: string, topic: string, partitions: number, onLine: (line: string) => void): Promise<void> {
    const reader = [await python("librdkafka"), join(import.meta.dir, "reader.py")];
    this.start(`reader of ${topic}`, [...reader, bootstrap, topic, `${partitions}`], onLine);
  }

  expectEnd(child: Bun.Subprocess): void {
    this.#running.delete(child);
  }

  async kill(child: Bun.Subprocess): Promise<void> {
    this.expectEnd(child);
    child.kill("SIGKILL");
    await child.exited;
  }

  problem(text: string): void {
    this.problems.push(text);
    this.#wake();
  }

  /** Waits until `condition` holds after a line of a client. @throws if there is a problem, or after a timeout. */
  async until(condition: () => boolean, what: () => string): Promise<void> {
    const timeout = setTimeout(() => this.problem(`waited ${WAIT_MS / 1000} s for ${what()}`), WAIT_MS);
    while (!condition() && this.problems.length === 0) await new Promise<void>((resolve) => this.#wake = resolve);
    clearTimeout(timeout);
    if (this.problems.length > 0) throw new Error(this.problems.slice(0, 5).join("\n"));
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#running].map((child) => this.kill(child)));
  }
}
