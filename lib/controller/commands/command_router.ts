/**
 * Executes metadata commands on the Raft leader, which may be the local node or a remote one. If the leader changes, the command is
 * retried. The retry has `isRetry` set if an earlier attempt may have succeeded.
 */
import { type Deadline, DeadlineExceeded, type Io, Overloaded } from "../../io/mod.ts";
import type { Raft } from "../../raft/mod.ts";
import type { MetadataCommand, MetadataReplies } from "../../state/mod.ts";
import { NotController } from "../errors.ts";
import type { Proposals } from "./proposals.ts";
import type { RemoteCommands } from "./remote_commands.ts";

export interface CommandRouterOptions {
  readonly io: Io;
  readonly raft: Raft;
  /** Executes a command if this node is the leader. */
  readonly proposals: Pick<Proposals, "propose">;
  /** Null if this node is the only voter. */
  readonly remote: RemoteCommands | null;
  /** Returns the Raft index of the last applied entry. */
  readonly appliedIndex: () => number;
}

/** Maximum delay before a failed command is retried. A new leader or a new connection usually triggers the retry sooner. */
const RETRY_MS = 100;

/** Returns false for an unclean election of all partitions: the reply to a retry would omit those that have already lost records. */
const mayRepeat = (command: MetadataCommand): boolean =>
  command.kind !== "electLeaders" || !command.isUnclean || command.partitions !== null;

export class CommandRouter {
  readonly #options: CommandRouterOptions;
  /** One callback per pending `#until` call. `changed()` runs the callbacks to recheck whether each wait is over. */
  readonly #waiting = new Set<() => void>();
  /** Counts changes to the metadata, the leader and the connections. A failed command is retried as soon as this counter changes. */
  #changes = 0;
  #isClosed = false;

  constructor(options: CommandRouterOptions) {
    this.#options = options;
  }

  /**
   * Executes a command. By default, resolves when the result is visible in this node's metadata.
   * @param isDryRun if true, validates the command without executing it (`validate_only`).
   * @param untilVisible if false, does not wait for this node to apply the result. Pass false if the local disk may hang.
   * @param onReply called when a remote leader has replied, before this node waits to apply the result.
   * @throws {NotController} if no leader is available before the deadline, if this node stops, or if the command must not be repeated.
   * @throws {Overloaded}
   * @throws {CommandTooLarge}
   * @throws {DeadlineExceeded} The outcome is then unknown.
   */
  async run<Kind extends MetadataCommand["kind"]>(
    command: Extract<MetadataCommand, { readonly kind: Kind }>,
    deadline: Deadline,
    isDryRun = false,
    untilVisible = true,
    onReply?: (reply: MetadataReplies[Kind]) => void,
  ): Promise<MetadataReplies[Kind]> {
    const { raft, proposals, remote, appliedIndex } = this.#options;
    if (remote === null) return await proposals.propose<Kind>(command, deadline, isDryRun);
    let attempt = command;
    while (!this.#isClosed) {
      const changes = this.#changes;
      try {
        if (raft.leader === raft.id) return await proposals.propose<Kind>(attempt, deadline, isDryRun);
        if (raft.leader !== null) {
          const { reply, index } = await remote.send<Kind>(raft.leader, attempt, isDryRun, deadline);
          onReply?.(reply);
          // The caller must see its own change in this node's metadata.
          if (untilVisible) await this.#until(() => appliedIndex() >= index, deadline, "metadata of this node");
          return reply;
        }
      } catch (error) {
        // Callers take `Overloaded` to mean that nothing has changed. If an earlier attempt may have succeeded, try again instead.
        if (!(error instanceof NotController || error instanceof Overloaded && attempt !== command)) throw error;
        if (error instanceof NotController && error.outcomeUnknown && !mayRepeat(command)) throw error;
        if (!isDryRun && error instanceof NotController && error.outcomeUnknown) attempt = { ...command, isRetry: true };
      }
      try {
        await this.#until(() => this.#changes !== changes, deadline, "Raft leader", RETRY_MS);
      } catch (error) {
        // No attempt can have taken effect, so report a known outcome instead of a timeout.
        if (error instanceof DeadlineExceeded && attempt === command) throw new NotController(raft.leader, false);
        throw error;
      }
    }
    throw new NotController(null, attempt !== command);
  }

  /**
   * Waits until a change of the metadata makes `isDone` true, but at most for `maxMs`.
   * @throws {DeadlineExceeded}
   * @throws {NotController} if this node stops.
   */
  async whenTrue(isDone: () => boolean, deadline: Deadline, target: string, maxMs: number): Promise<void> {
    await this.#until(isDone, deadline, target, maxMs);
    if (this.#isClosed) throw new NotController(null, true);
  }

  /** Wakes commands that wait for a retry or for their result. Call this when the metadata, the leader or a connection changes. */
  changed(): void {
    this.#changes++;
    for (const check of [...this.#waiting]) check();
  }

  /** Ends all waits. Pending commands fail. */
  close(): void {
    this.#isClosed = true;
    this.changed();
  }

  /** Waits until `isDone` returns true. Stops waiting after `maxMs`, or when the router is closed. */
  #until(isDone: () => boolean, deadline: Deadline, target: string, maxMs = Infinity): Promise<void> {
    if (this.#isClosed || isDone()) return Promise.resolve();
    const { deadlines, timers } = this.#options.io;
    let end = (): void => {};
    const waiting = deadlines.call<void>(deadline, target, (resolver) => {
      const check = (): void => {
        if (this.#isClosed || isDone()) end();
      };
      const timer = maxMs === Infinity ? null : timers.after(maxMs, () => end());
      end = () => {
        timer?.cancel();
        if (this.#waiting.delete(check)) resolver.resolve();
      };
      this.#waiting.add(check);
    });
    return waiting.finally(end);
  }
}
