/**
 * Bundles the web console into one page when a node runs from the source code. For the executable and the npm package,
 * `scripts/build_console.ts` replaces this file with its result.
 */
import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";

export interface ConsolePage {
  /** The HTML, compressed with gzip, in Base64. */
  readonly gzipBase64: string;
  /** SHA-256 of the only script and of the only style sheet, in Base64. */
  readonly scriptHash: string;
  readonly styleHash: string;
}

const ICON = "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'><rect width='16' height='16' rx='4' fill='#3e63dd'/>" +
  "<path d='M4 5h6M4 8h8M4 11h5' stroke='#fff' stroke-width='1.6' stroke-linecap='round'/></svg>";

export async function consolePage(): Promise<ConsolePage> {
  if (typeof Bun === "undefined") {
    throw new Error('Cannot bundle the console without Bun: use "npm start", the executable or the npm package');
  }
  const { outputs } = await Bun.build({
    entrypoints: [fileURLToPath(new URL("../../../console/main.tsx", import.meta.url))],
    target: "browser",
    minify: true,
    jsx: { runtime: "automatic", importSource: "preact", development: false },
    define: { "process.env.NODE_ENV": '"production"' },
  });
  const textOf = (extension: string) => outputs.find(({ path }) => path.endsWith(extension))!.text();
  const [script, style] = [await textOf(".js"), await textOf(".css")];
  if (/<\/script|<\/style|<!--/i.test(script + style)) throw new Error("Cannot bundle the console: its code would end an HTML element");
  const html = `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width,initial-scale=1">` +
    `<title>Barnabas</title><link rel="icon" href="data:image/svg+xml,${encodeURIComponent(ICON)}"><style>${style}</style>` +
    `<noscript>The console needs JavaScript. The <a href="v1/docs">HTTP API</a> does not.</noscript>` +
    `<div id="console"></div><script type="module">${script}</script></html>`;
  const hash = (text: string) => createHash("sha256").update(text).digest("base64");
  return { gzipBase64: gzipSync(html, { level: 9 }).toString("base64"), scriptHash: hash(script), styleHash: hash(style) };
}
