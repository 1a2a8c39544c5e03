/** Adds the access rules and the audit log to the handlers. */
import { apiFamilyOf, kafkaErrorOf } from "../../error_mapping.ts";
import { type AnyHandler, NO_REPLY } from "../../handler.ts";
import { auditChange } from "./audit.ts";
import type { Authorizer } from "./authorizer.ts";
import { changesOf, isAudited } from "./changes.ts";

/**
 * Returns handlers that apply `Handler.access` first. Pass handlers that already forward: the node of the client then checks a request
 * before it forwards any part, and the executing node checks its part again.
 */
export function guarded(handlers: readonly AnyHandler[], { isOn }: Pick<Authorizer, "isOn">): readonly AnyHandler[] {
  return handlers.map(audited).map((handler): AnyHandler =>
    isOn ? { ...handler, handle: (request, context) => handler.access(request, context, handler) } : handler
  );
}

function audited(handler: AnyHandler): AnyHandler {
  const { api } = handler;
  const describe = changesOf(api.key);
  if (describe === null) return handler;
  return {
    ...handler,
    async handle(request, context) {
      if (!isAudited(context) || request.validateOnly) return await handler.handle(request, context);
      const log = (response: unknown) => {
        for (const change of describe(request, response)) auditChange(context.connection, api.name, change);
      };
      try {
        const response = await handler.handle(request, context);
        // Without a response, the connection was closed, and the outcome is unknown.
        log(response === NO_REPLY ? handler.refuse(request, "NETWORK_EXCEPTION", "") : response);
        return response;
      } catch (error) {
        // The change may have taken effect.
        log(handler.refuse(request, kafkaErrorOf(error, apiFamilyOf(api.key)), ""));
        throw error;
      }
    },
  };
}
