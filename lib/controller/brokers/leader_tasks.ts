/** Background tasks of the Raft leader: fencing unresponsive brokers and electing leaders. */
import type { Deadline, Io } from "../../io/mod.ts";
import type { Raft } from "../../raft/mod.ts";
import type { Election, MetadataDelta, MetadataImage, PartitionKey } from "../../state/mod.ts";
import { BrokerSessions } from "./broker_sessions.ts";
import type { Peers } from "../quorum/raft_driver.ts";
import { type AskLogEnds, LogElections } from "./log_elections.ts";
import { PreferredLeaders } from "./preferred_leaders.ts";
import type { Proposals } from "../commands/proposals.ts";
import type { ControllerSettings } from "../settings.ts";

export interface LeaderTasksOptions {
  readonly io: Io;
  readonly settings: ControllerSettings;
  readonly raft: Raft;
  readonly image: () => MetadataImage;
  /**
   * Proposes metadata changes directly to the local Raft log. The changes must never be forwarded to a new leader, because they are based
   * on which brokers the local node can reach.
   */
  readonly proposals: Proposals;
  readonly electPreferred: (partitions: readonly PartitionKey[], deadline: Deadline) => Promise<readonly Election[]>;
  readonly askLogEnds: AskLogEnds;
  readonly peers: Peers | null;
  readonly isStepping: () => boolean;
}

export class LeaderTasks {
  readonly logElections: LogElections;
  readonly #sessions: BrokerSessions;
  readonly #preferredLeaders: PreferredLeaders;
  readonly #image: () => MetadataImage;

  constructor({ io, settings, raft, image, proposals, electPreferred, askLogEnds, peers, isStepping }: LeaderTasksOptions) {
    const { preferredLeaderDelayMs: delayMs, driver: { persistMs } } = settings;
    this.#image = image;
    this.#sessions = new BrokerSessions({
      io,
      raft,
      image,
      downSince: (node) => peers?.downSince(node) ?? null,
      hasEnded: (node) => peers?.hasEnded(node) ?? false,
      // Does not wait until all other brokers have applied the change, because one of them may fail meanwhile.
      fence: (brokers) => proposals.propose({ kind: "fenceBrokers", brokers }, io.deadlines.in("fence brokers", persistMs), false, false),
      settings,
      isStepping,
    });
    const elect = (partitions: readonly PartitionKey[]) =>
      electPreferred(partitions, io.deadlines.in("elect preferred leaders", persistMs));
    this.#preferredLeaders = new PreferredLeaders({ io, raft, image, elect, delayMs });
    this.logElections = new LogElections({ io, raft, image, proposals, askLogEnds });
  }

  /**
   * Fences unresponsive brokers and schedules elections, if needed. Call this when the Raft leader, the leader lease or a
   * connection changes.
   */
  check(): void {
    this.#sessions.check();
    this.#preferredLeaders.check(this.#image().topics.values());
    this.logElections.check(this.#image().topics.values());
  }

  /** Called after a metadata change. Rechecks the broker sessions if brokers changed, and the leaders of the changed topics. */
  applied({ brokersChanged, topicsChanged }: MetadataDelta): void {
    if (brokersChanged) this.#sessions.check();
    if (topicsChanged.length > 0) this.#preferredLeaders.check(topicsChanged);
    this.logElections.check(brokersChanged ? this.#image().topics.values() : topicsChanged);
  }

  close(): void {
    this.#sessions.close();
    this.#preferredLeaders.close();
    this.logElections.close();
  }
}
