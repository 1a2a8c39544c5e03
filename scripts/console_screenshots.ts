/**
 * `bun scripts/console_screenshots.ts`: writes the picture of the console for the README. Needs Chromium.
 * With `--all DIRECTORY`, writes every view to this directory instead: light, dark and narrow.
 */
import { mkdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { checkView, openConsole } from "../tests/console/support.ts";
import { startDemo } from "./console/demo.ts";

const PICTURE = fileURLToPath(new URL("../docs/images/console.png", import.meta.url));
/** Time in which the plots get their first points. */
const TRAFFIC_MS = 30_000;
const VIEWS = [
  "",
  "topics",
  "topics/orders/records",
  "topics/orders/partitions",
  "topics/orders/groups",
  "topics/orders/settings",
  "groups",
  "groups/billing",
  "groups/shipping",
  "transactions",
  "nodes",
  "security",
  "settings",
  "log",
];

const { values: { all } } = parseArgs({ options: { all: { type: "string" } } });
{
  await using demo = await startDemo();
  await using page = await openConsole(demo.url, { viewport: { width: 1280, height: 720 } });
  const show = async (view: string): Promise<void> => {
    await page.goto("about:blank");
    await page.goto(`${demo.url}#/${view}`, { waitUntil: "networkidle" });
  };
  if (all === undefined) {
    await demo.fill();
    await show("topics/orders/records");
    await page.screenshot({ path: PICTURE });
  } else {
    mkdirSync(all, { recursive: true });
    process.env.CONSOLE_SCREENSHOTS = all;
    await show("");
    await checkView(page, "empty");
    await demo.fill();
    await Bun.sleep(TRAFFIC_MS);
    for (const view of VIEWS) {
      await show(view);
      await checkView(page, view.replaceAll("/", "-") || "overview");
    }
  }
}
console.log(`Wrote ${all ?? PICTURE}`);
// The shared browser ends with the process.
process.exit(0);
