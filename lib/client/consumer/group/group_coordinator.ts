/** Sends requests to a group's coordinator. Recoverable errors are returned instead of thrown, so that the caller can handle them. */
import type { Deadline } from "../../../io/mod.ts";
import type { KafkaErrorName } from "../../../protocol/mod.ts";
import { KafkaError } from "../../errors.ts";
import { isTransient } from "./group_session.ts";
import type { GroupMemberContext } from "./membership.ts";

export class GroupCoordinator {
  readonly #context: GroupMemberContext;
  /** Set when the group member is closed. From then on, `ask` throws all errors, even retriable ones. */
  isClosed = false;

  constructor(context: GroupMemberContext) {
    this.#context = context;
  }

  /**
   * Sends a request to the coordinator. Returns the response, or the error name if the request fails with a retriable error or
   * GROUP_AUTHORIZATION_FAILED.
   * @throws any other error.
   */
  async ask<T extends object | null>(deadline: Deadline, send: (node: number) => Promise<T>): Promise<T | KafkaErrorName> {
    const { cluster, groupId } = this.#context;
    try {
      return await send(await cluster.coordinator("group", groupId, deadline));
    } catch (error) {
      if (!(error instanceof KafkaError) || this.isClosed) throw error;
      if (error.retriable) return isTransient(error.error) ? error.error : "NETWORK_EXCEPTION";
      if (error.error === "GROUP_AUTHORIZATION_FAILED") return error.error;
      throw error;
    }
  }

  /**
   * Sends a request like `ask`, unless the member is closed or `isCurrent` returns false after the lookup of the coordinator. Returns null
   * in that case. A join that follows the member's leave request would keep the member in the group until its session expires.
   */
  askIf<T extends object>(
    isCurrent: () => boolean,
    deadline: Deadline,
    send: (node: number) => Promise<T>,
  ): Promise<T | KafkaErrorName | null> {
    return this.ask<T | null>(deadline, (node) => !this.isClosed && isCurrent() ? send(node) : Promise.resolve(null));
  }

  /** Removes the coordinator from the cache if the error suggests that it has moved. The next request looks it up again. */
  forgetAfter(error: KafkaErrorName): void {
    if (isTransient(error) && error !== "COORDINATOR_LOAD_IN_PROGRESS") {
      this.#context.cluster.forgetCoordinator("group", this.#context.groupId);
    }
  }
}
