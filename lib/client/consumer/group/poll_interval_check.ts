/** Enforces `maxPollIntervalMs`: detects that the application has stopped polling, so that the consumer can leave its group. */
import { logOf } from "../../../telemetry/mod.ts";
import type { GroupMemberContext } from "./membership.ts";

export class PollIntervalCheck {
  readonly #context: GroupMemberContext;
  readonly #log = logOf("client");
  #lastPolls = -1;
  #lastProgressAt = 0;

  constructor(context: GroupMemberContext) {
    this.#context = context;
  }

  start(): void {
    this.#lastProgressAt = this.#context.io.clock.mono();
  }

  /** Returns true if the member must leave its group because the application has not polled for `maxPollIntervalMs`. Call it regularly. */
  mustLeave(isMember: boolean): boolean {
    const { io, settings: { maxPollIntervalMs }, groupId } = this.#context;
    const now = io.clock.mono();
    const { polls, isPolling } = this.#context.progress();
    if (isPolling || polls !== this.#lastPolls) {
      this.#lastPolls = polls;
      this.#lastProgressAt = now;
      return false;
    }
    if (now - this.#lastProgressAt <= maxPollIntervalMs || !isMember) return false;
    this.#log("warn", "The consumer leaves its group because the application has not read for too long", {
      group: groupId,
      maxPollIntervalMs,
    });
    return true;
  }
}
