/**
 * `.ci/run [--list] [--long] [NAME …]`: runs the checks of `ci/parts.ts`. All use fixed seeds, so that a commit always gets the same
 * verdict: `npm run sim:night` tries new ones. The last line has the totals: "N passed, N failed, N skipped".
 */
import { ciParts } from "./ci/parts.ts";
import { stopCommandsAtSignals } from "./parts/process.ts";
import { main } from "./parts/run.ts";

stopCommandsAtSignals();
const args = process.argv.slice(2);
/** Without ALL_SEEDS, the tests run only a part of each long sweep of seeds. */
const env = { CI: "true", FORCE_COLOR: "0", NO_COLOR: "1", ALL_SEEDS: "1" };
process.exitCode = await main(".ci/run", ciParts(args.includes("--long")), args, { env, write: (text) => process.stdout.write(text) });
