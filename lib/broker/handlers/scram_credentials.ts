/**
 * DescribeUserScramCredentials and AlterUserScramCredentials, version 0 (KIP-554).
 * - The changes of one user succeed or fail together. All accepted changes are one Raft entry.
 * - Unlike Apache Kafka, one request may set both mechanisms of a user.
 */
import {
  AlterUserScramCredentials,
  type AlterUserScramCredentialsRequest,
  DescribeUserScramCredentials,
  errorCode,
  type KafkaErrorName,
  SCRAM_ITERATIONS_MAX,
  SCRAM_ITERATIONS_MIN,
  SCRAM_MECHANISMS,
  scramCredentialOf,
} from "../../protocol/mod.ts";
import type { AccessImage, AccessRecord } from "../../state/mod.ts";
import { duplicates } from "../duplicates.ts";
import { onCluster } from "../security/access/rules.ts";
import { type AnyHandler, handler } from "../handler.ts";

/** Maximum number of changes in a request. Each costs three hashes before the controller sees it. */
const CHANGES_MAX = 10_000;
const SALT_BYTES_MAX = 1_024;

type Change = AlterUserScramCredentialsRequest["deletions" | "upsertions"][number];
type Problem = readonly [error: KafkaErrorName, message: string | null];

export const scramCredentials: readonly AnyHandler[] = [
  handler({
    api: DescribeUserScramCredentials,
    access: onCluster("describe"),
    async handle({ users }, { services: { controller }, deadline }) {
      await controller.current(deadline);
      const { access } = controller.image;
      const names = users?.length ? users.map(({ name }) => name) : [...access.users.keys()];
      const repeated = duplicates(names);
      return { errorCode: 0, errorMessage: "", results: [...new Set(names)].map((name) => describe(access, name, repeated)) };
    },
    refuse: ({ users }, error, errorMessage) => ({
      errorCode: errorCode(error),
      errorMessage,
      results: (users ?? []).map(({ name }) => ({ ...errorRow(name, error, errorMessage), credentialInfos: [] })),
    }),
  }),

  handler({
    api: AlterUserScramCredentials,
    access: onCluster("alter"),
    async handle(request, { services: { controller, authorizer }, connection, deadline }) {
      const changes = [...request.deletions, ...request.upsertions];
      if (changes.length > CHANGES_MAX) return refuseAll(request, "POLICY_VIOLATION", `Send at most ${CHANGES_MAX} changes per request`);
      // The request's bytes are valid only until the first `await`.
      const users = Array.from(Map.groupBy(changes, ({ name }) => name), ([user, ofUser]) => {
        const refusal = ofUser.every(isDeletion) ? null : authorizer.refusalOfPassword(connection, user);
        const problem: Problem | null = refusal === null ? problemOf(user, ofUser) : ["CLUSTER_AUTHORIZATION_FAILED", refusal];
        return { user, problem, records: problem === null ? ofUser.map(recordOf) : [], deletions: ofUser.filter(isDeletion) };
      });
      await controller.current(deadline);
      for (const one of users) one.problem = missingOf(controller.image.access, one.deletions) ?? one.problem;
      const records = users.flatMap(({ problem, records }) => problem === null ? records : []);
      const row = records.length === 0 ? null : await controller.changeAccess(records, deadline);
      const outcome: Problem = row === null || row.ok ? ["NONE", null] : [row.error, row.message];
      return { results: users.map(({ user, problem }) => errorRow(user, ...problem ?? outcome)) };
    },
    refuse: refuseAll,
  }),
];

function describe({ users }: AccessImage, user: string, repeated: ReadonlySet<string>) {
  const credentials = users.get(user);
  if (credentials === undefined || repeated.has(user)) {
    const row = !repeated.has(user)
      ? errorRow(user, "RESOURCE_NOT_FOUND", `Attempt to describe a user credential that does not exist: ${user}`)
      : errorRow(user, "DUPLICATE_RESOURCE", `Cannot describe SCRAM credentials for the same user twice in a single request: ${user}`);
    return { ...row, credentialInfos: [] };
  }
  const credentialInfos = SCRAM_MECHANISMS.flatMap((name, at) => {
    const iterations = credentials[name]?.iterations;
    return iterations === undefined ? [] : [{ mechanism: at + 1, iterations }];
  });
  return { ...errorRow(user, "NONE", ""), credentialInfos };
}

function refuseAll({ deletions, upsertions }: AlterUserScramCredentialsRequest, error: KafkaErrorName, message: string) {
  const users = new Set([...deletions, ...upsertions].map(({ name }) => name));
  return { results: Array.from(users, (user) => errorRow(user, error, message)) };
}

const isDeletion = (change: Change): boolean => !("salt" in change);
const mechanismOf = ({ mechanism }: Change) => SCRAM_MECHANISMS[mechanism - 1];

function problemOf(user: string, changes: readonly Change[]): Problem | null {
  if (user === "") return ["UNACCEPTABLE_CREDENTIAL", "Username must not be empty"];
  for (const change of changes) {
    if (mechanismOf(change) === undefined) return ["UNSUPPORTED_SASL_MECHANISM", "Unknown SCRAM mechanism"];
    if (!("salt" in change)) continue;
    if (change.iterations < SCRAM_ITERATIONS_MIN) return ["UNACCEPTABLE_CREDENTIAL", "Too few iterations"];
    if (change.iterations > SCRAM_ITERATIONS_MAX) return ["UNACCEPTABLE_CREDENTIAL", "Too many iterations"];
    if (change.saltedPassword.length === 0 || change.salt.length === 0 || change.salt.length > SALT_BYTES_MAX) {
      return ["UNACCEPTABLE_CREDENTIAL", `A credential needs a salted password, and a salt of 1 to ${SALT_BYTES_MAX} bytes`];
    }
  }
  const isRepeated = new Set(changes.map(mechanismOf)).size < changes.length || new Set(changes.map(isDeletion)).size > 1;
  return isRepeated ? ["DUPLICATE_RESOURCE", "A user credential cannot be altered twice in the same request"] : null;
}

/** Returns a problem if a well-formed deletion names a credential that does not exist. */
function missingOf({ users }: AccessImage, deletions: readonly Change[]): Problem | null {
  const isMissing = deletions.some((one) => problemOf(one.name, [one]) === null && users.get(one.name)?.[mechanismOf(one)!] === undefined);
  return isMissing ? ["RESOURCE_NOT_FOUND", "Attempt to delete a user credential that does not exist"] : null;
}

function recordOf(change: Change): AccessRecord {
  const mechanism = mechanismOf(change)!;
  const credential = "salt" in change ? scramCredentialOf(mechanism, change.saltedPassword, change.salt, change.iterations) : null;
  return { type: "credentialChanged", user: change.name, mechanism, credential };
}

function errorRow(user: string, error: KafkaErrorName, errorMessage: string | null) {
  return { user, errorCode: errorCode(error), errorMessage };
}
