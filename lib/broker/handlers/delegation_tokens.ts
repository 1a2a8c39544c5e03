/**
 * CreateDelegationToken and DescribeDelegationToken, versions 1-3; RenewDelegationToken and ExpireDelegationToken, versions 1-2 (KIP-48).
 * Barnabas has no delegation tokens. It answers as Apache Kafka does without `delegation.token.secret.key`.
 */
import {
  CreateDelegationToken,
  DescribeDelegationToken,
  errorCode,
  ExpireDelegationToken,
  RenewDelegationToken,
} from "../../protocol/mod.ts";
import { anyone } from "../security/access/rules.ts";
import { ANONYMOUS } from "../call.ts";
import { type AnyHandler, refusingHandler, type RequestContext } from "../handler.ts";

const notAllowed = (_request: unknown, { connection }: RequestContext) =>
  connection.principal === ANONYMOUS
    ? { error: "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED", message: "The connection is not authenticated" } as const
    : { error: "DELEGATION_TOKEN_AUTH_DISABLED", message: "Barnabas has no delegation tokens" } as const;

export const delegationTokens: readonly AnyHandler[] = [
  refusingHandler(CreateDelegationToken, anyone(), notAllowed, (_request, error) => ({
    errorCode: errorCode(error),
    principalType: "User",
    principalName: "ANONYMOUS",
    tokenRequesterPrincipalType: "User",
    tokenRequesterPrincipalName: "ANONYMOUS",
    issueTimestampMs: -1,
    expiryTimestampMs: -1,
    maxTimestampMs: -1,
    tokenId: "",
    hmac: new Uint8Array(0),
  })),
  refusingHandler(
    RenewDelegationToken,
    anyone(),
    notAllowed,
    (_request, error) => ({ errorCode: errorCode(error), expiryTimestampMs: -1 }),
  ),
  refusingHandler(
    ExpireDelegationToken,
    anyone(),
    notAllowed,
    (_request, error) => ({ errorCode: errorCode(error), expiryTimestampMs: -1 }),
  ),
  refusingHandler(DescribeDelegationToken, anyone(), notAllowed, (_request, error) => ({ errorCode: errorCode(error), tokens: [] })),
];
