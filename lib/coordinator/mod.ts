/** Coordinators: consumer groups, stored in `__consumer_offsets`, and transactions, stored in `__transaction_state`. */
export { type GroupCoordinatorOptions, Groups } from "./groups.ts";
export { partitionFor } from "./partition_for.ts";
export { coordinatorSettings } from "./settings.ts";
export type {
  CommandInput,
  CoordinatorSettings,
  FencedWriter,
  FetchedOffset,
  FetchedOffsets,
  GroupCoordinator,
  GroupStats,
  RebalancedGroup,
} from "./types.ts";
export { MarkerWriter } from "./transactions/marker_writer.ts";
export { transactionSettings } from "./transactions/settings.ts";
export { Transactions } from "./transactions/transactions.ts";
export type { MarkerResults, PartitionMarkers, RemoteMarkers, TransactionCoordinator, TransactionStats } from "./transactions/types.ts";
export { namePattern } from "./name_pattern.ts";
