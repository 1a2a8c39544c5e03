/** Declares the settings of automatic balancing. The values on the controller apply. */
import { durationMs, flag, positive } from "./declare.ts";

const ownAndLive = { own: true, live: true } as const;

export const balanceSettings = [
  flag(
    "balance.enable",
    true,
    "Whether the cluster moves partitions by itself, to even out its brokers and to rebuild the replicas of a failed one. The removal of a node works in any case",
    ownAndLive,
  ),
  durationMs(
    "balance.delay.ms",
    60_000,
    "How long all brokers must have run without a change before partitions move for a better balance",
    ownAndLive,
  ),
  durationMs("balance.rebuild.after.ms", 900_000, "How long a broker may be down before its replicas are rebuilt on others", ownAndLive),
  positive(
    "balance.copies.per.broker",
    4,
    "Number of replicas that balancing, or a removal, copies to one broker at a time. Eight replicas below 16 MiB count as one",
    ownAndLive,
  ),
] as const;
