/** The commands of `barnabas debug`. */
import type { CommandGroup } from "../framework/declare.ts";
import { debugBundleCommand } from "./bundle.ts";

export const debugGroup: CommandGroup = {
  name: "debug",
  summary: "collect information for troubleshooting",
  commands: [debugBundleCommand],
};
