/** `npm run bench [-- --list] [NAME …]`: runs the benchmarks of `parts.ts`, one after the other. Needs an otherwise idle machine. */
import { stopCommandsAtSignals } from "../scripts/parts/process.ts";
import { main } from "../scripts/parts/run.ts";
import { BENCHMARKS } from "./parts.ts";

stopCommandsAtSignals();
process.exitCode = await main("npm run bench --", BENCHMARKS, process.argv.slice(2), {
  env: {},
  write: (text) => process.stdout.write(text),
});
