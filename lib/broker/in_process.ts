/** Passes the requests of the HTTP API and of the embedded broker to the handlers of Kafka's APIs, without a socket and without encoding. */
import { InvariantBroken } from "../base/mod.ts";
import { type BufferRef, IoFailed, stopIfBroken, unpooled } from "../io/mod.ts";
import { type Execute, NO_ADDRESS } from "./call.ts";
import { apiFamilyOf, kafkaErrorOf } from "./error_mapping.ts";
import { OWN_CONNECTION_ID } from "./forwarding/messages.ts";
import type { AnyHandler, RequestContext } from "./handler.ts";
import { UnansweredAppends } from "./produce/unanswered_appends.ts";
import { Throttle } from "./security/quotas/throttle.ts";
import type { Services } from "./services.ts";

const CONNECTION = {
  id: OWN_CONNECTION_ID,
  listener: "",
  onlyBroker: null,
  isForwarded: false,
  isInProcess: true,
  local: NO_ADDRESS,
  clientSoftwareName: "",
  clientSoftwareVersion: "",
  clientId: null,
} as const;

/**
 * Returns `Services.execute`. Requests with `acks=0` are not supported, because every call needs a response. There is no connection to
 * pause, so a caller that is over its quota for bytes gets THROTTLING_QUOTA_EXCEEDED.
 */
export function inProcess(services: Services, handlers: readonly AnyHandler[]): Execute {
  const { io } = services;
  const byKey = new Map(handlers.map((handler) => [handler.api.key, handler]));
  const unansweredAppends = new UnansweredAppends(() => {
    throw new InvariantBroken("a request in this process has a response");
  });
  return async (api, apiVersion, request, { caller, deadline }, read) => {
    const held: BufferRef[] = [];
    let isGone = false;
    const problem = Promise.withResolvers<unknown>();
    const handler = byKey.get(api.key)!;
    const throttle = new Throttle(services.quotas, io.clock, caller);
    const waitMs = Math.ceil(throttle.waitMs(api.key));
    if (waitMs > 0) {
      return read(handler.refuse(request, "THROTTLING_QUOTA_EXCEEDED", `The user's quota is used up: try again in ${waitMs} ms`));
    }
    const context: RequestContext = {
      connection: { ...CONNECTION, principal: caller.principal, groups: caller.groups, remote: caller.remote },
      clientId: null,
      apiVersion,
      deadline,
      bufferRef: unpooled,
      services,
      unansweredAppends,
      holdUntilSent: (bufferRef) => isGone ? bufferRef.release() : void held.push(bufferRef),
      get isGone() {
        return isGone;
      },
      // Without a socket, only the deadline ends a wait.
      whenInterrupted: () => ({ cancel() {} }),
      // Another node cannot execute its part. The caller gets the error of a lost connection.
      closeConnection(why) {
        const error = kafkaErrorOf(new IoFailed("forward", api.name, "ECONNRESET"), apiFamilyOf(api.key));
        problem.resolve(handler.refuse(request, error, why));
      },
    };
    try {
      const work = Promise.race([problem.promise, handler.handle(throttle.begin(api.key, request), context)]);
      const response = await io.deadlines.guard(deadline, api.name, work, (late) => "failed" in late && stopIfBroken(io, late.failed));
      return read(throttle.end(api.key, response));
    } finally {
      isGone = true;
      for (const bufferRef of held) bufferRef.release();
    }
  };
}
