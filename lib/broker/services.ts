/** The dependencies of handlers. `node/start.ts` creates them once. */
import type { Controller } from "../controller/types.ts";
import type { MarkerWriter, TransactionCoordinator } from "../coordinator/mod.ts";
import type { GroupCoordinator } from "../coordinator/types.ts";
import type { Io, MemoryBudget } from "../io/mod.ts";
import type { NodeId } from "../protocol/ids.ts";
import type { Partitions } from "../replication/types.ts";
import type { Storage } from "../storage/types.ts";
import type { BrokerSettings, NodeSettings } from "../config/mod.ts";
import type { Authorizer } from "./security/access/authorizer.ts";
import type { AdvertisedCheck } from "./metadata/advertised_check.ts";
import type { Execute } from "./call.ts";
import type { FaultSet } from "./faults/fault_set.ts";
import type { FetchBudget } from "./fetch/fetch_budget.ts";
import type { DelayedFetches } from "./fetch/delayed_fetches.ts";
import type { FetchSessions } from "./fetch/fetch_session.ts";
import type { NodeRequests } from "./forwarding/node_requests.ts";
import type { Logins } from "./security/login/logins.ts";
import type { PendingFailovers } from "./metadata/pending_failovers.ts";
import type { StoppedBrokers } from "./metadata/stopped_brokers.ts";
import type { RecordCheck } from "./produce/types.ts";
import type { TransactionPartitions } from "./produce/transaction_partitions.ts";
import type { Quotas } from "./security/quotas/quotas.ts";
import type { Traffic } from "./traffic.ts";

export interface Services {
  readonly io: Io;
  readonly memory: MemoryBudget;
  readonly nodeId: NodeId;
  /** Current broker settings. Their values can change while the broker runs. */
  readonly settings: BrokerSettings;
  /** The broker settings together with the source of each value, for DescribeConfigs. */
  readonly nodeSettings: NodeSettings;
  readonly controller: Controller;
  readonly authorizer: Authorizer;
  readonly quotas: Quotas;
  readonly traffic: Traffic;
  readonly logins: Logins;
  readonly partitions: Partitions;
  readonly storage: Storage;
  readonly groups: GroupCoordinator;
  readonly transactions: TransactionCoordinator;
  readonly transactionPartitions: TransactionPartitions;
  readonly markers: MarkerWriter;
  readonly recordCheck: RecordCheck;
  readonly execute: Execute;
  /** Sends Kafka requests to other nodes. Null on a single node. */
  readonly nodeRequests: NodeRequests | null;
  readonly fetchSessions: FetchSessions;
  readonly fetchBudget: FetchBudget;
  readonly delayedFetches: DelayedFetches;
  readonly advertisedCheck: AdvertisedCheck;
  readonly stoppedBrokers: StoppedBrokers;
  /** Null on a single node. */
  readonly pendingFailovers: PendingFailovers | null;
  /** Faults for the requests of clients. Set only in tests. */
  readonly faults?: FaultSet | undefined;
}
