/** Lists, stores and deletes the SCRAM credentials of users. Passwords are hashed here, and never sent. Source: KIP-554. */
import type { Deadline } from "../../io/mod.ts";
import {
  AlterUserScramCredentials,
  DescribeUserScramCredentials,
  type Draft,
  saltPassword,
  SCRAM_ITERATIONS_MIN,
  SCRAM_MECHANISMS,
  SCRAM_RANDOM_BYTES,
} from "../../protocol/mod.ts";
import type { Outcome, User } from "../admin_types.ts";
import { expectNoError, failureOf, KafkaError } from "../errors.ts";
import type { AdminContext } from "./context.ts";
import { byName, failedWith, succeeded, type Track, trackingAttempts } from "./outcomes.ts";

export function listUsers(admin: AdminContext, deadline = admin.deadline("list users")): Promise<readonly User[]> {
  return admin.cluster.retry(deadline, async () => {
    // Null also selects all users, but Apache Kafka 4.3 then sends no response if it denies the request.
    const reply = await admin.cluster.call("any", DescribeUserScramCredentials, { users: [] }, { deadline });
    for (const { errorCode, errorMessage } of [reply, ...reply.results]) expectNoError(errorCode, "list users", errorMessage);
    return reply.results.map(({ user, credentialInfos }) => ({
      name: user,
      credentials: credentialInfos.flatMap(({ mechanism: code, iterations }) => {
        const mechanism = SCRAM_MECHANISMS[code - 1];
        return mechanism === undefined ? [] : [{ mechanism, iterations }];
      }),
    }));
  });
}

export async function setPassword(admin: AdminContext, name: string, password: string): Promise<void> {
  const action = `set the password of user "${name}"`;
  if (password === "") throw new KafkaError("INVALID_CONFIG", `Cannot ${action}: it is empty`);
  const deadline = admin.deadline("set a password");
  const iterations = SCRAM_ITERATIONS_MIN;
  const changes = SCRAM_MECHANISMS.map((mechanism, at) => {
    const salt = admin.randomBytes(SCRAM_RANDOM_BYTES);
    const saltedPassword = saltPassword(mechanism, password, salt, iterations);
    return { deletions: [], upsertions: [{ name, mechanism: at + 1, iterations, salt, saltedPassword }] };
  });
  const outcome = await alter(admin, deadline, action, changes);
  if (!outcome.ok) throw outcome.error;
}

export async function deleteUsers(admin: AdminContext, all: readonly string[]): Promise<ReadonlyMap<string, Outcome<void>>> {
  const deadline = admin.deadline("delete users");
  const users = new Map((await listUsers(admin, deadline)).map(({ name, credentials }) => [name, credentials]));
  const names = [...new Set(all)];
  const outcomes = names.map((name) => {
    const action = `delete user "${name}"`;
    const changes = users.get(name)?.map(({ mechanism }) => (
      { deletions: [{ name, mechanism: SCRAM_MECHANISMS.indexOf(mechanism) + 1 }], upsertions: [] }
    ));
    if (changes === undefined) return failedWith<void>(failureOf("RESOURCE_NOT_FOUND", action, "the user does not exist"));
    return alter(admin, deadline, action, changes);
  });
  return byName(names, await Promise.all(outcomes));
}

/** Sends the changes of one user in turn, because Kafka refuses a request that names a user twice. Stops at the first failure. */
async function alter(
  { cluster }: AdminContext,
  deadline: Deadline,
  action: string,
  changes: readonly Draft<typeof AlterUserScramCredentials.request>[],
): Promise<Outcome<void>> {
  for (const [at, change] of changes.entries()) {
    const attempt = async (track: Track) => {
      const { results } = await track(cluster.call("any", AlterUserScramCredentials, change, { deadline }));
      for (const { errorCode, errorMessage } of results) expectNoError(errorCode, action, errorMessage);
      return [];
    };
    try {
      await trackingAttempts((track) => cluster.retry(deadline, () => attempt(track)));
    } catch (cause) {
      if (!(cause instanceof KafkaError)) throw cause;
      const message = `${cause.message}. The old password still works with one mechanism: repeat the change`;
      return failedWith(at === 0 ? cause : new KafkaError(cause.error, message, { cause, isOutcomeUnknown: true }));
    }
  }
  return succeeded(undefined);
}
