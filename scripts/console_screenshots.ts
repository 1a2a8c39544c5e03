/**
 * `bun scripts/console_screenshots.ts`: writes the picture of the console for the README. Needs Chromium.
 * With `--all DIRECTORY`, writes every view to this directory instead: light, dark and narrow.
 */
import { mkdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { Broker } from "../mod.ts";
import { checkView, openConsole } from "../tests/support/console/support.ts";
import { CHANGELOG, startDemo } from "./console/demo.ts";

const PICTURE = fileURLToPath(new URL("../docs/images/console.png", import.meta.url));
/** Time in which the plots get their first points. */
const TRAFFIC_MS = 30_000;
/** Time in which a dialog loads its data. */
const DIALOG_MS = 500;
/** The path of each view, and after each `>` a button or an item of a menu to click. */
const VIEWS = [
  "",
  "topics",
  "topics/orders/records",
  ...["Columns", "Examples", "Export", "Produce", "Time, offset, partition…"].map((button) => `topics/orders/records > ${button}`),
  "topics/orders/records?filter=value.total>100 and value.paid",
  "topics/orders/records?record=0:50 > History of key",
  "topics/orders/records?record=0:50 > Compare > Next record",
  "topics/invoices/records",
  "topics/orders/partitions",
  "topics/orders/groups",
  "topics/orders/settings",
  "topics/orders/settings > Edit retention.ms",
  "topics/orders/partitions?replicas=0",
  "topics/orders/partitions?replicas=0 > Move to other nodes",
  "topics > Create topic",
  "topics > Connect",
  `topics/${CHANGELOG}/partitions > Actions`,
  `topics/${CHANGELOG}/partitions > Actions > Delete topic`,
  ...["Add partitions", "Change replicas", "Delete records"].map((item) => `topics/orders/partitions > Actions > ${item}`),
  "groups",
  "groups/shipping",
  "groups/fraud-detection",
  "groups/fraud-detection?tab=members",
  "groups/search-indexer",
  "groups/connect-warehouse-export",
  "groups/connect-warehouse-export > Replay or skip",
  "groups/connect-warehouse-export > Actions > Delete offsets",
  "groups/connect-warehouse-export > Actions > Delete group > Delete group",
  "queues",
  ...["", " > Details", " > Send back", "?tab=partitions", "?tab=workers", "?tab=settings"].map((rest) => `queues/mailer${rest}`),
  "schemas",
  "schemas > Register schema > Add reference",
  `schemas/${CHANGELOG}-value?from=1`,
  "schemas/invoices-value > New version > Check compatibility",
  "transactions",
  "transactions > Abort invoicing-1",
  ...["", " > Add a node", " > Change voters", " > Stop check for node 1"].map((rest) => `nodes${rest}`),
  "bucket",
  "bucket > Verify",
  ...["users", "users > Create user", "acls", "acls > Add ACLs", "check", "quotas", "quotas > Add quota"].map((rest) => `security/${rest}`),
  "settings",
  "log",
];

const { values: { all } } = parseArgs({ options: { all: { type: "string" } } });
{
  await using demo = await startDemo();
  await using page = await openConsole(demo.url, { viewport: { width: 1280, height: 720 } });
  const show = async (view: string): Promise<void> => {
    const [path, ...clicks] = view.split(" > ");
    await page.goto("about:blank");
    await page.goto(`${demo.url}#/${path}`, { waitUntil: "networkidle" });
    for (const name of clicks) {
      await page.getByRole("button", { name, exact: true }).or(page.getByRole("menuitem", { name })).last().click();
      await page.waitForTimeout(DIALOG_MS);
    }
  };
  /** Continues after a failed check, so that one run finds all problems. */
  const save = (name: string) =>
    checkView(page, name).catch((error: Error) => {
      console.error(error.message);
      process.exitCode = 1;
    });
  if (all === undefined) {
    await demo.fill();
    await show(`topics/orders/records?${new URLSearchParams({ filter: 'value.status != "created" && value.total > 100' })}`);
    await page.getByRole("cell", { name: "paid" }).nth(1).click();
    await page.mouse.move(0, 0);
    await page.screenshot({ path: PICTURE });
  } else {
    mkdirSync(all, { recursive: true });
    process.env.CONSOLE_SCREENSHOTS = all;
    await show("");
    await save("empty");
    await demo.fill();
    await Bun.sleep(TRAFFIC_MS);
    for (const view of VIEWS) {
      await show(view);
      await save(view.replace(CHANGELOG, "streams").replace(/\W+/g, "-").toLowerCase() || "overview");
    }
    await page.keyboard.press("Control+k");
    await page.getByRole("dialog").getByRole("combobox").fill("fraud");
    await page.getByRole("option", { name: CHANGELOG }).waitFor();
    await save("jump");
    await using secured = await Broker.start({
      storage: "memory",
      admin: "127.0.0.1:0",
      users: { ada: "only-for-pictures" },
      settings: { "cluster.name": "staging", "cluster.color": "green" },
    });
    await page.goto(`http://127.0.0.1:${secured.adminAddress!.port}/`, { waitUntil: "networkidle" });
    await save("login");
  }
}
console.log(`Wrote ${all ?? PICTURE}`);
// The shared browser ends with the process.
process.exit();
