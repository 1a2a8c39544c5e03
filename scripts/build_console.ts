/** Puts the finished page of the web console into the executable and the npm package. */
import type { BunPlugin } from "bun";
import { consolePage } from "../lib/io/real/console_page.ts";

/** Returns the plugin. The page is bundled first, because one build cannot wait for another. */
export async function bundledConsole(): Promise<BunPlugin> {
  const contents = `export const consolePage = async () => (${JSON.stringify(await consolePage())});`;
  return {
    name: "bundled console",
    setup: (build) => void build.onLoad({ filter: /[\\/]real[\\/]console_page\.ts$/ }, () => ({ contents, loader: "js" })),
  };
}
