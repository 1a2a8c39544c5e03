/** `npm run bench`: runs all benchmarks one after the other. Takes about 31 minutes and needs an otherwise idle machine. */
for (
  const bench of [
    "raw_limits.ts",
    "recovery.ts",
    "beside_kafka.ts",
    "security.ts",
    "schemas.ts",
    "transactions.ts",
    "queues.ts",
    "bucket.ts",
    "client.ts",
    "runtimes.ts",
    "console_sweep.ts",
  ]
) {
  const { exitCode } = Bun.spawnSync([process.execPath, `${import.meta.dir}/${bench}`], { stdio: ["ignore", "inherit", "inherit"] });
  if (exitCode !== 0) process.exit(exitCode);
}
