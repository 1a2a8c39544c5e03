/**
 * ShareAcknowledge, versions 1-2: accepts, releases, rejects or renews acquired records (KIP-932, KIP-1222).
 * - The response waits until the changes are durable. The acknowledgements for one partition take effect together, or not at all.
 * - The request needs a session, and cannot open one. With epoch -1, it ends the session, which releases the member's other records.
 */
import {
  errorCode,
  SHARE_SESSION_EPOCHS,
  ShareAcknowledge,
  type ShareAcknowledgeRequest,
  type ShareAcknowledgeResponse,
} from "../../protocol/mod.ts";
import { handler, type Outcome } from "../../broker/mod.ts";
import type { QueueContext } from "../services.ts";
import { acknowledgeAll, byTopic, onShareGroup, refusalOf } from "./requests.ts";

export const shareAcknowledge = handler<ShareAcknowledgeRequest, ShareAcknowledgeResponse>({
  api: ShareAcknowledge,
  access: onShareGroup(),

  async handle(request, context: QueueContext) {
    const { shares, shareSessions } = context.services;
    const refusal = refusalOf(request, context);
    if (refusal !== null) return failure(refusal);
    const epoch = request.shareSessionEpoch;
    const session = epoch === SHARE_SESSION_EPOCHS.open
      ? "INVALID_SHARE_SESSION_EPOCH"
      : shareSessions.next(request.groupId!, request.memberId!, epoch);
    if (typeof session === "string") return failure({ error: session, message: null });
    const rows = await acknowledgeAll(request, context);
    if (epoch === SHARE_SESSION_EPOCHS.close) await shareSessions.close(session);
    return {
      errorCode: 0,
      acquisitionLockTimeoutMs: shares.configOf(session.groupId).lockMs,
      ...byTopic(
        rows,
        ({ error }) => error === "NOT_LEADER_OR_FOLLOWER",
        ({ error, message }) => ({ errorCode: errorCode(error), errorMessage: message }),
        context,
      ),
    };
  },

  refuse: (_request, error, message) => failure({ error, message }),
});

const failure = ({ error, message }: Outcome): ShareAcknowledgeResponse => (
  { errorCode: errorCode(error), errorMessage: message, responses: [], nodeEndpoints: [] }
);
