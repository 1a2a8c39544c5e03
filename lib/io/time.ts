/** The clocks and timers of an `Io`. Deadlines are built on them. */

export interface Clock {
  /** Monotonic milliseconds with a fraction. For deadlines, leases, sessions and intervals. */
  mono(): number;
  /** Milliseconds since 1970. Can jump, so use it only for record timestamps, retention and logs. */
  wall(): number;
  /** The wall time that a majority of the nodes has reached, or 0 if it is unknown. Only in a cluster: call `expiryTime` instead. */
  agreed?(): number;
  /** The latest time that the clock of the bucket allows, or Infinity. Only on a node with a bucket: call `expiryTime` instead. */
  latest?(): number;
}

/** Returns the time by which data expires. In a cluster, or with a bucket in S3, one wrong clock cannot advance it (decision 92). */
export const expiryTime = (clock: Clock): number => clock.agreed?.() ?? Math.min(clock.wall(), clock.latest?.() ?? Infinity);

export interface Timer {
  cancel(): void;
}

export interface Timers {
  /**
   * Calls `fire` once, after at least `delayMs`.
   * @param keepsAlive whether the pending timer keeps the process from exiting. Default: true.
   */
  after(delayMs: number, fire: () => void, keepsAlive?: boolean): Timer;
  /** Calls `fire` in a later turn of the event loop, after pending I/O callbacks. */
  soon(fire: () => void): void;
}
