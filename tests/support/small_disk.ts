/** Mounts a separate file system for the data, if the user is allowed to. */
import { mkdir } from "node:fs/promises";
import { mustRun, run } from "./processes/process.ts";

export class SmallDisk {
  private constructor(readonly folder: string) {}

  static async mount(folder: string, mib: number): Promise<SmallDisk | null> {
    if (process.getuid?.() !== 0 || process.platform !== "linux") return null;
    await mkdir(folder);
    const { exitCode } = await run(["mount", "-t", "tmpfs", "-o", `size=${mib}m,mode=700`, "barnabas-test", folder]);
    return exitCode === 0 ? new SmallDisk(folder) : null;
  }

  async unmount(): Promise<void> {
    await mustRun(["umount", this.folder]);
  }
}
