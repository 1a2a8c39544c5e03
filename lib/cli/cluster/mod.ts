/** The commands of `barnabas cluster`, in the order of the help. */
import type { CommandGroup } from "../framework/declare.ts";
import { balance, remove } from "./balance.ts";
import { brokers, info } from "./brokers.ts";
import { electLeaders } from "./elect_leaders.ts";
import { features } from "./features.ts";
import { logDirs } from "./log_dirs.ts";
import { producers } from "./producers.ts";
import { quorum } from "./quorum.ts";
import { rescue } from "./rescue.ts";
import { start } from "./start.ts";
import { mayStop, upgrade } from "./upgrade.ts";
import { verify } from "./verify.ts";
import { addVoter, removeVoter } from "./voters.ts";

export const clusterGroup: CommandGroup = {
  name: "cluster",
  summary: "try out a cluster; show its brokers, quorum, disks, producers and supported APIs",
  commands: [
    start,
    info,
    brokers,
    balance,
    remove,
    quorum,
    addVoter,
    removeVoter,
    electLeaders,
    mayStop,
    upgrade,
    verify,
    rescue,
    logDirs,
    producers,
    features,
  ],
};
