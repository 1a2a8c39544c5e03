/**
 * DescribeUserScramCredentials and AlterUserScramCredentials, version 0 (KIP-554). This broker has no SASL, so no user has credentials.
 * - As in Apache Kafka without SCRAM users, describing all users returns an empty list, and describing a named user returns the error
 *   RESOURCE_NOT_FOUND.
 * - Setting credentials is refused with UNSUPPORTED_SASL_MECHANISM, because no client could log in with them.
 */
import {
  AlterUserScramCredentials,
  type AlterUserScramCredentialsRequest,
  DescribeUserScramCredentials,
  errorCode,
  type KafkaErrorName,
} from "../../protocol/mod.ts";
import { duplicates } from "../duplicates.ts";
import { onCluster } from "../access/rules.ts";
import { type AnyHandler, handler } from "../handler.ts";

/** Kafka's codes of SCRAM-SHA-256 and SCRAM-SHA-512. */
const MECHANISMS: readonly number[] = [1, 2];

export const scramCredentials: readonly AnyHandler[] = [
  handler({
    api: DescribeUserScramCredentials,
    access: onCluster("describe"),
    handle: ({ users }) => {
      const names = (users ?? []).map(({ name }) => name);
      const repeated = duplicates(names);
      return { errorCode: 0, errorMessage: "", results: [...new Set(names)].map((name) => describe(name, repeated)) };
    },
    refuse: (_request, error, errorMessage) => ({ errorCode: errorCode(error), errorMessage, results: [] }),
  }),

  handler({
    api: AlterUserScramCredentials,
    access: onCluster("alter"),
    handle({ deletions, upsertions }) {
      const deleted = new Set(deletions.map(({ name }) => name));
      const changes = Map.groupBy([...deletions, ...upsertions], ({ name }) => name);
      return { results: Array.from(changes, ([user, ofUser]) => alter(user, ofUser, deleted.has(user))) };
    },
    refuse: (request, error, message) => ({ results: userNames(request).map((user) => errorRow(user, error, message)) }),
  }),
];

function describe(user: string, repeated: ReadonlySet<string>) {
  const row = !repeated.has(user)
    ? errorRow(user, "RESOURCE_NOT_FOUND", `Attempt to describe a user credential that does not exist: ${user}`)
    : errorRow(user, "DUPLICATE_RESOURCE", `Cannot describe SCRAM credentials for the same user twice in a single request: ${user}`);
  return { ...row, credentialInfos: [] };
}

function userNames({ deletions, upsertions }: AlterUserScramCredentialsRequest): string[] {
  return [...new Set([...deletions, ...upsertions].map(({ name }) => name))];
}

function alter(user: string, changes: readonly { readonly mechanism: number }[], isDeletion: boolean) {
  if (user === "") return errorRow(user, "UNACCEPTABLE_CREDENTIAL", "Username must not be empty");
  const isKnown = changes.every(({ mechanism }) => MECHANISMS.includes(mechanism));
  if (!isKnown) return errorRow(user, "UNSUPPORTED_SASL_MECHANISM", "Unknown SCRAM mechanism");
  if (isDeletion) {
    return errorRow(user, "RESOURCE_NOT_FOUND", "Attempt to delete a user credential that does not exist");
  }
  return errorRow(user, "UNSUPPORTED_SASL_MECHANISM", `Cannot set the credentials of "${user}": Barnabas has no SASL`);
}

function errorRow(user: string, error: KafkaErrorName, errorMessage: string) {
  return { user, errorCode: errorCode(error), errorMessage };
}
