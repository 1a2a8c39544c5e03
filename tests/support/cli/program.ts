/** Runs the command line program as a process, as a user does. */
import { resolve } from "node:path";

export const FROM_SOURCE: readonly string[] = [process.execPath, resolve(import.meta.dir, "../../../main.ts")];
/** `.ci/run` names the executable. It needs a tenth of the processor time to start, and is what users run. */
export const NAMED_EXECUTABLE = process.env["BARNABAS_EXECUTABLE"];
export const PROGRAM = NAMED_EXECUTABLE === undefined ? FROM_SOURCE : [NAMED_EXECUTABLE];
/** The program as words of a shell script. */
export const PROGRAM_WORDS = PROGRAM.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(" ");

export interface Ended {
  readonly out: string;
  readonly error: string;
  readonly code: number;
}

export function start(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
  stdin: "pipe" | "ignore" = "ignore",
  cwd: string = process.cwd(),
) {
  return Bun.spawn([...PROGRAM, ...args], {
    cwd,
    env: { PATH: process.env["PATH"], ...env },
    stdin,
    stdout: "pipe",
    stderr: "pipe",
  });
}

export async function finished(child: ReturnType<typeof start>): Promise<Ended> {
  const [out, error, code] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text(), child.exited]);
  return { out, error, code };
}

/** Runs the program until it ends. @param input standard input of the program. */
export async function run(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
  input?: string | Uint8Array,
): Promise<Ended> {
  const child = start(args, env, input === undefined ? "ignore" : "pipe");
  if (input !== undefined) {
    void child.stdin!.write(input);
    await child.stdin!.end();
  }
  return await finished(child);
}
