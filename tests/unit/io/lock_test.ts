/** File locks between processes. Starts the second process with Bun; tests/system/package does the same in the other runtimes. */
import { describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createRealIo } from "../../../lib/io/real/mod.ts";

const onFatal = (_code: number, why: string): never => {
  throw new Error(why);
};

describe("real disk lock()", () => {
  test("excludes another process until that process is killed", async () => {
    const root = mkdtempSync(join(tmpdir(), "barnabas-lock-"));
    try {
      const io = createRealIo({ onFatal });
      const path = join(root, "lock");
      const soon = () => io.deadlines.in("test", 5000);
      const module = new URL("../../../lib/io/real/disk/lock.ts", import.meta.url).pathname;
      const script = `const { lockFile } = await import(${JSON.stringify(module)});
        globalThis.held = lockFile(${JSON.stringify(path)}); console.log("locked"); setInterval(() => {}, 1000);`;
      const holder = Bun.spawn([process.execPath, "-e", script], { stdout: "pipe" });
      const { value } = await holder.stdout.getReader().read();
      expect(new TextDecoder().decode(value)).toBe("locked\n");
      await expect(io.disk.lock(path, soon())).rejects.toMatchObject({ code: "EWOULDBLOCK" });
      holder.kill("SIGKILL");
      await holder.exited;
      (await io.disk.lock(path, soon())).release();
    } finally {
      rmSync(root, { recursive: true, force: true });
    }
  });
});
