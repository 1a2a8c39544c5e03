/** Disk and network for simulated machines that need none. Every call throws, because it indicates a bug in the simulator. */
import type { Disk, Net } from "../io/mod.ts";
import type { SimNet } from "./net/types.ts";

const refuse = (): never => {
  throw new Error("This simulated machine has no disk or no network");
};

export const NO_FILES: Disk = {
  open: refuse,
  list: refuse,
  makeDirectory: refuse,
  rename: refuse,
  removeFile: refuse,
  removeDirectory: refuse,
  syncDirectory: refuse,
  space: refuse,
  lock: refuse,
};

const NO_SOCKETS: Net = { listen: refuse, dial: refuse, listenHttp: refuse, fetch: refuse };

export const NO_NET: SimNet = { attach: () => NO_SOCKETS, detach: () => {}, apply: refuse, heal: () => {} };
