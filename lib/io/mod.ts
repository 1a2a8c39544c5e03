/**
 * Entry point of `io`: interfaces, errors, deadlines and buffers. `real/mod.ts` and `memory/mod.ts` are the entry points of the
 * implementations.
 */
export { BufferPool, type BufferPoolStats, type BufferRef, type Piece, releaseAll, SLAB_BYTES, unpooled } from "./buffers.ts";
export { ByteBudget, type ByteBudgetLimits, type ByteBudgetStats, type ByteReader } from "./byte_budget.ts";
export { ChunkQueue, newScratch } from "./chunk_queue.ts";
export { createCpu } from "./cpu.ts";
export {
  createDeadlines,
  type Deadline,
  type Deadlines,
  type DeadlineStats,
  FRACTION_BOUNDS,
  type Late,
  narrow,
  OTHER_OPS,
  type Resolver,
  type TimerHandle,
} from "./deadline.ts";
export { budgetBytes, MemoryBudget, type MemoryUse, timestampSearchBytes } from "./memory_budget.ts";
export { MemoryPool, type Reservation } from "./memory_pool.ts";
export { listAll } from "./objects/listing.ts";
export { RunningCalls } from "./objects/running_calls.ts";
export type * from "./objects/types.ts";
export { SyncGate } from "./sync_gate.ts";
export { nextTurn, sleep } from "./turns.ts";
export {
  Closed,
  DeadlineExceeded,
  EXIT_DATA,
  EXIT_SOFTWARE,
  InvalidCredentials,
  IoFailed,
  Overloaded,
  stopIfBroken,
  USE_HTTPS,
} from "./errors.ts";
export type {
  Address,
  Clock,
  Cpu,
  DirectoryEntry,
  Disk,
  DiskFile,
  HttpHandler,
  HttpLimits,
  Io,
  Listener,
  Net,
  OpenOptions,
  Random,
  Socket,
  SocketHandler,
  Timer,
  Timers,
  WriteOptions,
} from "./io.ts";
export { createAuthority, issueCertificate, loadCredentials, watchCredentials, type WatchedCredentials } from "./tls/credentials.ts";
export type * from "./tls/types.ts";
export { expiryTime } from "./time.ts";
