/**
 * CreateDelegationToken and DescribeDelegationToken, versions 1-3; RenewDelegationToken and ExpireDelegationToken, versions 1-2 (KIP-48).
 * These APIs need an authenticated connection. This broker has no authentication, so it answers as Apache Kafka does on a PLAINTEXT
 * listener.
 */
import {
  CreateDelegationToken,
  DescribeDelegationToken,
  errorCode,
  ExpireDelegationToken,
  RenewDelegationToken,
} from "../../protocol/mod.ts";
import { anyone } from "../access/rules.ts";
import { type AnyHandler, refusingHandler } from "../handler.ts";

const notAllowed = () => ({ error: "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED", message: "The connection is not authenticated" }) as const;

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
