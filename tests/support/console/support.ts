/**
 * Drives the web console in Chromium. All test files of a run share one browser and one cluster, which end with the process:
 * `bun test --timeout 60000 ./tests/system/console/*_browser.ts`
 */
import { expect } from "bun:test";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import { afterRun } from "../after_run.ts";
import { TestCluster } from "../cluster.ts";

const WAIT_MS = 20_000;
/** A page loads this build in half the time of `axe.source`. */
const AXE = Bun.file(new URL(import.meta.resolve("axe-core/axe.min.js")));
export const PHONE = { width: 390, height: 844 };

const shared: { browser?: Promise<Browser>; cluster?: Promise<TestCluster> } = {};

/** Returns a cluster of three nodes without security. Tests use their own names in it, and leave all nodes running. */
export const sharedCluster = (): Promise<TestCluster> =>
  shared.cluster ??= TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0" } });

export const consoleUrl = (cluster: TestCluster, node = 1): string => `http://127.0.0.1:${cluster.node(node).adminAddress!.port}/`;

function launch(): Promise<Browser> {
  const executablePath = Bun.which("chromium") ?? Bun.which("chromium-browser") ?? Bun.which("google-chrome");
  if (executablePath === null) throw new Error('Cannot test the console: install Chromium, so that "chromium" is on the PATH');
  // Otherwise the profile of the browser stays in the temporary directory.
  afterRun.push(async () => (await shared.browser!).close());
  return chromium.launch({ executablePath, args: ["--disable-gpu", "--disable-quic"] });
}

/** A page that fails the test at the end of `await using`, if a script has thrown or has violated the Content-Security-Policy. */
export async function openConsole(url: string, options: BrowserContextOptions = {}): Promise<Page> {
  const browser = await (shared.browser ??= launch());
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, locale: "en-US", timezoneId: "UTC", ...options });
  context.setDefaultTimeout(WAIT_MS);
  const page = await context.newPage();
  const errors: string[] = [];
  page.on("pageerror", (error) => errors.push(error.stack ?? error.message));
  page.on(
    "console",
    (message) => /Content.Security.Policy|Trusted ?(?:Type|HTML|Script)/i.test(message.text()) && errors.push(message.text()),
  );
  page[Symbol.asyncDispose] = async () => {
    await context.close();
    expect(errors).toEqual([]);
  };
  const response = await page.goto(url);
  if (response?.ok() === false) throw new Error(`Cannot open the console: ${await response.text()}`);
  return page;
}

/** Opens a page that refreshes its data every half second instead of every five. */
export async function openEager(url: string): Promise<Page> {
  const page = await openConsole("about:blank");
  await page.addInitScript("{ const real = setTimeout; setTimeout = (run, ms, ...rest) => real(run, ms === 5000 ? 500 : ms, ...rest); }");
  await page.goto(url);
  return page;
}

/**
 * Checks the current view with axe in both themes, and checks that a phone cuts nothing off. With CONSOLE_SCREENSHOTS=DIRECTORY, also
 * saves pictures of the view there.
 */
export async function checkView(page: Page, name: string): Promise<void> {
  if (await page.evaluate("typeof axe") === "undefined") await page.evaluate(await AXE.text());
  const directory = process.env.CONSOLE_SCREENSHOTS;
  // Only the contrast depends on the theme.
  for (const [theme, rules] of [["dark", { runOnly: ["color-contrast"] }], ["light", {}]] as const) {
    await page.emulateMedia({ colorScheme: theme });
    await page.locator(`html[data-theme=${theme}]`).waitFor({ state: "attached" });
    if (directory) await page.screenshot({ path: `${directory}/${name}-${theme}.png` });
    const options = JSON.stringify({ ...rules, resultTypes: ["violations"] });
    const violations = await page.evaluate(
      `axe.run(${options}).then((result) => result.violations.flatMap(({ id, nodes }) => nodes.map((node) => [id, node.html, node.failureSummary])))`,
    );
    expect({ name, theme, violations }).toEqual({ name, theme, violations: [] });
  }
  const size = page.viewportSize()!;
  await page.setViewportSize(PHONE);
  const cutOff = await cutOffElements(page);
  if (directory) await page.screenshot({ path: `${directory}/${name}-narrow.png` });
  expect({ name, cutOff }).toEqual({ name, cutOff: [] });
  await page.setViewportSize(size);
}

/** Returns the elements that reach beyond the window, hide a part of their width, or scroll sideways. Fields and code may scroll. */
export const cutOffElements = (page: Page): Promise<string[]> =>
  page.evaluate(`(async () => {
    // Tables and plots adapt in the frame after a change of the size.
    for (const _ of [1, 2]) await new Promise(requestAnimationFrame);
    const isCutOff = (element) => {
      const { left, right } = element.getBoundingClientRect();
      const clips = element === document.documentElement || getComputedStyle(element).overflowX !== "visible";
      const hidesContent = clips && element.scrollWidth > element.clientWidth && !element.matches("input, select, textarea, pre");
      return hidesContent || left < 0 || right > innerWidth;
    };
    const elements = [...document.querySelectorAll("html, body :not(.visually-hidden, .uplot *, pre *)")];
    return elements.filter(isCutOff).slice(0, 10).map((element) => element.outerHTML.slice(0, 150));
  })()`);

/** Chooses an item of the menu "Actions". */
export async function choose(page: Page, name: string): Promise<void> {
  await click(page, "Actions");
  await page.getByRole("menuitem", { name, exact: true }).click();
}

export const click = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();
export const open = (page: Page, name: string) => page.getByRole("link", { name, exact: true }).click();

export async function submit(page: Page, name: string): Promise<void> {
  await page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

/** Submits a dialog whose request would lose data. Waits for the node's description of the loss, and accepts it. */
export async function submitLoss(page: Page, name: string, loss: string | RegExp): Promise<void> {
  await page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
  await lossDialog(page).getByText(loss).waitFor();
  await click(page, "Accept the loss");
  await page.getByRole("dialog").first().waitFor({ state: "detached" });
}

export const lossDialog = (page: Page) => page.getByRole("dialog", { name: "This cannot be undone" });
