/** Reads and restores users, ACLs and quotas. */
import { type Acl, alterQuotas, expectNoError, KafkaError, type Quota } from "../../client/mod.ts";
import { aclProblem, ExportUsers, ImportRecords, ImportUsers, type Infer } from "../../protocol/mod.ts";
import type { Session } from "./session.ts";
import { refusedOf } from "./settings.ts";
import { TransferFailed } from "./types.ts";

export interface AccessCopy {
  readonly credentials: Infer<typeof ImportUsers.request>["credentials"];
  readonly acls: readonly Acl[];
  readonly quotas: readonly Quota[];
}

export function exportUsers({ cluster, requests }: Session): Promise<AccessCopy["credentials"]> {
  const deadline = requests.deadline("export users");
  return cluster.retry(deadline, async () => {
    const { errorCode, errorMessage, credentials } = await cluster.call("any", ExportUsers, {}, { deadline });
    expectNoError(errorCode, "export users", errorMessage);
    return credentials;
  });
}

/** Checks that the cluster and the caller's permissions allow imports. @throws {TransferFailed} @throws {KafkaError} */
export async function checkImports(session: Session, verb: string): Promise<void> {
  const { cluster, requests } = session;
  const deadline = requests.deadline("check the cluster");
  if (await cluster.retry(deadline, () => cluster.versionOf("any", ImportRecords, deadline)) === null) {
    throw new TransferFailed(`Cannot ${verb} into this cluster: it is not Barnabas, or its version is too old`);
  }
  await importUsers(session, []);
}

function importUsers({ cluster, requests }: Session, credentials: AccessCopy["credentials"]): Promise<void> {
  const deadline = requests.deadline("import users");
  return cluster.retry(deadline, async () => {
    const { errorCode, errorMessage } = await cluster.call("any", ImportUsers, { credentials }, { deadline });
    expectNoError(errorCode, "import into this cluster", errorMessage);
  });
}

/** Returns what the cluster lacks and accepts, and adds notes about the rest. Changes nothing. */
export async function planAccess(session: Session, { credentials, quotas, acls }: AccessCopy): Promise<AccessCopy> {
  const { notes } = session;
  for (const acl of acls.filter((acl) => aclProblem(acl) !== null)) {
    const risk = acl.permission === "allow" ? "" : ". Clients may have MORE access than in the source, until you replace these denials";
    const text = `${acl.permission} ${acl.principal} ${acl.operation} ${acl.resourceType}/${acl.resourceName} from ${acl.host}`;
    notes.leaveOut(`Left out ACLs that the target does not accept${risk}`, [text]);
  }
  const accepted = acls.filter((acl) => aclProblem(acl) === null);
  return {
    credentials: await planUsers(session, credentials),
    quotas: await planQuotas(session, quotas),
    // Denials come first, so that an interrupted restore allows no more than the source.
    acls: ["deny", "allow"].flatMap((wanted) => accepted.filter(({ permission }) => permission === wanted)),
  };
}

async function planUsers(session: Session, credentials: AccessCopy["credentials"]): Promise<AccessCopy["credentials"]> {
  if (credentials.length === 0) return [];
  const stored = await exportUsers(session).catch(async (error: unknown) => {
    if (!(error instanceof KafkaError) || error.error !== "CLUSTER_AUTHORIZATION_FAILED") throw error;
    // Without their keys, all existing users count as different.
    return (await session.admin.listUsers()).map(({ name }) => ({ user: name }));
  });
  const existing = Map.groupBy(stored, ({ user }) => user);
  for (const [user, ofUser] of Map.groupBy(credentials, ({ user }) => user)) {
    const differs = existing.has(user) && JSON.stringify(existing.get(user)) !== JSON.stringify(ofUser);
    if (differs) session.notes.add("Kept the passwords of existing users", [user]);
  }
  return credentials.filter(({ user }) => !existing.has(user));
}

async function planQuotas({ admin, requests, work, notes }: Session, quotas: readonly Quota[]): Promise<readonly Quota[]> {
  if (quotas.length === 0) return [];
  const keyOf = ({ user, clientId, ip }: Quota["entity"]) => JSON.stringify({ user, clientId, ip });
  const existing = new Map((await admin.listQuotas()).map(({ entity, values }) => [keyOf(entity), values]));
  const planned = await work.map(quotas, async ({ entity, values }) => {
    const [limits, found] = [Object.entries(values), existing.get(keyOf(entity))];
    if (found !== undefined) {
      if (limits.some(([name, value]) => found[name] !== value)) notes.add("Kept existing quotas", [keyOf(entity)]);
      return [];
    }
    const refused = await refusedOf(limits, (part) => alterQuotas(requests, entity, Object.fromEntries(part), true));
    notes.leaveOut("Left out quotas that the target does not accept", refused.map(([name]) => `${name} of ${keyOf(entity)}`));
    const accepted = limits.filter((limit) => !refused.includes(limit));
    return accepted.length === 0 ? [] : [{ entity, values: Object.fromEntries(accepted) }];
  });
  return planned.flat();
}

/** Adds the result of `planAccess`. ACLs come last, because they may take permissions from the caller. */
export async function addAccess(session: Session, { credentials, quotas, acls }: AccessCopy): Promise<void> {
  const { admin, notes, work } = session;
  // A user's credentials stay in one request, so that an interrupted restore never leaves half a user.
  await work.inRequests([...Map.groupBy(credentials, ({ user }) => user).values()], async (users) => {
    await importUsers(session, users.flat());
    return [];
  });
  await work.map(quotas, ({ entity, values }) => admin.alterQuotas(entity, values));
  await work.inRequests(acls, (part) => admin.createAcls(part)).catch((error: unknown) => {
    if (!(error instanceof KafkaError) || error.error !== "SECURITY_DISABLED") throw error;
    notes.leaveOut(
      `Did not restore ${acls.length} ACLs, because this cluster does not use ACLs. Every client can read the restored records`,
    );
  });
}
