/** The interface of the simulated network. */
import type { Deadlines, Net } from "../../io/mod.ts";
import type { NetFault } from "../plan.ts";
import type { EndKind, Owner } from "../world.ts";

export interface SimNet {
  /** Returns the network as a process on machine `host` sees it. Machines are addressed by name: `dial({ host: "node1", port: 9092 })`. */
  attach(owner: Owner, host: string, deadlines: Deadlines): Net;
  /**
   * Frees the ports of a process that has ended. If the process exited or was killed, its peers are notified. If the machine lost power,
   * the peers' connections stay open until they time out.
   */
  detach(owner: Owner, kind: EndKind): void;
  apply(fault: NetFault): void;
  /** Ends all network faults. Does not close half-open connections: they break on the next write or when they time out. */
  heal(): void;
}
