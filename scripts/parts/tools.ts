/** Finds the programs of the machine that parts need, and installs those that Debian has. */

interface Program {
  /** A command of `sh` that succeeds if the program works. Default: it is on the `PATH`. */
  readonly check?: string;
  /** Debian's packages, which are installed if the program is missing and this user may install them. */
  readonly packages?: string;
}

const PROGRAMS = {
  cc: {},
  chromium: { packages: "chromium fonts-dejavu-core" },
  go: {},
  java: {},
  javac: {},
  openssl: { packages: "openssl" },
  prlimit: {},
  python3: {},
  spin: { packages: "spin" },
  strace: { check: "strace -o /dev/null true", packages: "strace" },
  taskset: {},
} satisfies Record<string, Program>;

export type Tool = keyof typeof PROGRAMS;

const succeeds = async (command: string): Promise<boolean> =>
  await Bun.spawn(["sh", "-c", command], { stdio: ["ignore", "ignore", "ignore"], timeout: 300_000 }).exited === 0;

/** Returns the tools that do not work, after an attempt to install them. Two calls must not overlap, because apt-get takes a lock. */
export async function missingTools(tools: Iterable<Tool>): Promise<ReadonlySet<Tool>> {
  const missing = new Set<Tool>();
  for (const tool of new Set(tools)) {
    const { check = `command -v ${tool}`, packages }: Program = PROGRAMS[tool];
    if (packages !== undefined) {
      await succeeds(`command -v ${tool} || { apt-get update -qq && apt-get install -y -qq --no-install-recommends ${packages}; }`);
    }
    if (!await succeeds(check)) missing.add(tool);
  }
  return missing;
}
