/** `npm test [-- ARGUMENT …]`: runs the quick suite. With arguments for `bun test`, such as a folder or a file, runs these tests instead. */
export const QUICK_SUITE = ["./tests/unit", "./tests/tidy", "./tests/smoke"];

if (import.meta.main) {
  const args = process.argv.slice(2);
  const flags = ["--timeout=60000", "--parallel=3", "--no-isolate", "--timings=tests/timings.json"];
  const { exitCode } = Bun.spawnSync([process.execPath, "test", ...flags, ...args.length > 0 ? args : QUICK_SUITE], {
    // Test code ends before the last stage of the JIT compiler pays off. Without it, the tests need a third less processor time.
    env: { BUN_JSC_useFTLJIT: "0", ...process.env },
    stdio: ["ignore", "inherit", "inherit"],
  });
  if (args.length === 0) console.log('\nThis was the quick suite. "npm run test:all" runs the rest.');
  process.exitCode = exitCode ?? 1;
}
