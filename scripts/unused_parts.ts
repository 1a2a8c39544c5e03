/** Leaves out parts of dependencies that Barnabas never uses, and that the bundler cannot remove by itself. */
import type { BunPlugin } from "bun";

/** The parts of node-forge that `lib/io/tls` uses. */
const FORGE = `module.exports = require("./forge"); require("./md.all"); require("./pki");`;
const ZOD_LOCALES = `export { default as en } from "./en.js";`;

export const withoutUnusedParts: BunPlugin = {
  name: "without unused parts",
  setup(build) {
    build.onLoad({ filter: /\/node-forge\/lib\/index\.js$/ }, () => ({ loader: "js", contents: FORGE }));
    build.onLoad({ filter: /\/zod\/v4\/locales\/index\.js$/ }, () => ({ loader: "js", contents: ZOD_LOCALES }));
  },
};
