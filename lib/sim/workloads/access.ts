/**
 * An administrator changes passwords and ACLs through random nodes. Meanwhile the users log in with current and earlier passwords, and
 * produce. Their listener forwards requests, so two nodes often decide about one record.
 */
import {
  ACL_OPERATIONS,
  AlterUserScramCredentials,
  CreateAcls,
  DeleteAcls,
  encodeBatch,
  errorName,
  type KafkaErrorName,
  PATTERN_TYPES,
  PERMISSIONS,
  Produce,
  RESOURCE_TYPES,
  saltPassword,
  SaslAuthenticate,
  SaslHandshake,
  SCRAM_ITERATIONS_MIN,
  ScramClient,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { LOGIN_PORT, PORT } from "../broker/names.ts";
import type { AccessTried, RequestOutcome } from "../history.ts";
import { namedOracles } from "../oracles/mod.ts";
import { type Client, NO_RESTARTS, runAlongside, runClient } from "./client.ts";
import { knob } from "./knobs.ts";
import { nodesOf, RECORD_AGE_MS, TIMEOUT_MS, withConnection } from "./node_visits.ts";
import { PRODUCE_BY_NAME_MAX } from "./plain_requests.ts";
import { readOwnTopic } from "./reading.ts";
import { type Budget, runClients } from "./run_clients.ts";
import { createTopic } from "./set_up.ts";
import type { Workload, WorkloadContext } from "./types.ts";
import type { WireConnection } from "./wire.ts";

const KIND = "access";
const TOPIC = KIND;
const MECHANISM = "SCRAM-SHA-256";
const MECHANISM_CODE = 1;
/** Few, so that a user often guesses the current one. */
const PASSWORDS = ["red", "green"];
/** The value of a permission that exists. */
const GRANTED = "granted";
const RETRY_MS = 100;
const RECORDS_PER_LOGIN = 4;

export const access: Workload = {
  kind: KIND,

  plan: (draws) => ({ kind: KIND, clients: 1 + draws.below(3), operations: 40, knobs: { pauseMs: draws.between(50, 250), partitions: 1 } }),

  async run(context) {
    await runClient(context, "access-maker", (client) => createTopic(client, TOPIC, knob(context, "partitions")));
    await runAlongside(
      (isOver) => usersOf(context).map((user) => runClient(context, user, (client) => runUser(client, user, isOver))),
      () => runClients(context, "access-admin", runAdmin, { clients: 1, restarts: NO_RESTARTS }),
    );
  },

  async finish(context, reader) {
    await runClient(context, `access-${reader}-logins`, async (client) => {
      for (const node of nodesOf(context)) {
        for (const user of usersOf(context)) {
          for (const password of PASSWORDS) {
            while (!await visit(client, { node, user, password, isFinal: true })) await client.sleep(RETRY_MS);
          }
        }
      }
    });
    await readOwnTopic(context, reader);
  },

  oracles: namedOracles(["access", "lost-write", "refused-write"]),
};

const usersOf = ({ plan }: WorkloadContext): readonly string[] => Array.from({ length: plan.clients }, (_, at) => `user${at}`);
const passwordOf = (user: string): string => `the password of ${user}`;
const permissionOf = (user: string): string => `the permission of ${user}`;
const pause = (client: Client): Promise<void> => client.sleep(client.draws.float() * 2 * knob(client.context, "pauseMs"));

async function runAdmin(client: Client, budget: Budget): Promise<void> {
  const { context, draws, world } = client;
  // The time is limited, because each change may take `TIMEOUT_MS`.
  for (const until = world.now + 2 * TIMEOUT_MS; budget.left-- > 0 && world.now < until; await pause(client)) {
    const [node, user] = [draws.pick(nodesOf(context)), draws.pick(usersOf(context))];
    const isPassword = draws.chance(0.4);
    const value = isPassword ? draws.pick([...PASSWORDS, ...PASSWORDS, null]) : draws.pick([GRANTED, null]);
    await withConnection(client, node, PORT, async (connection) => {
      const event = { kind: "accessChanged", subject: isPassword ? passwordOf(user) : permissionOf(user), value, node } as const;
      const complete = client.invoke((invocation) => ({ ...invocation, ...event, outcome: "unknown" }));
      const code = await (isPassword ? setPassword(client, connection, user, value) : setPermission(connection, user, value !== null));
      const outcome = code === 0 ? "ok" : "unknown";
      context.count(`accessChanged.${outcome}`);
      const hasNoEffect = code !== undefined && errorName(code) === "RESOURCE_NOT_FOUND";
      complete(hasNoEffect ? null : (invocation) => ({ ...invocation, ...event, outcome }));
    });
  }
}

/** Returns the error code, or undefined if no response arrived. */
async function setPassword({ draws }: Client, connection: WireConnection, name: string, password: string | null) {
  const [credential, salt, iterations] = [{ name, mechanism: MECHANISM_CODE }, draws.bytes(16), SCRAM_ITERATIONS_MIN];
  const request = password === null ? { deletions: [credential], upsertions: [] } : {
    deletions: [],
    upsertions: [{ ...credential, salt, iterations, saltedPassword: saltPassword(MECHANISM, password, salt, iterations) }],
  };
  return (await connection.call(AlterUserScramCredentials, 0, request))?.results[0]?.errorCode;
}

/** Returns the error code, or undefined if no response arrived. */
async function setPermission(connection: WireConnection, user: string, isGranted: boolean) {
  const [resourceType, resourcePatternType] = [RESOURCE_TYPES.indexOf("topic"), PATTERN_TYPES.indexOf("literal")];
  const rule = { operation: ACL_OPERATIONS.indexOf("write"), permissionType: PERMISSIONS.indexOf("allow") };
  const principal = `User:${user}`;
  if (isGranted) {
    const creations = [{ ...rule, resourceType, resourceName: TOPIC, resourcePatternType, principal, host: "*" }];
    return (await connection.call(CreateAcls, 3, { creations }))?.results[0]?.errorCode;
  }
  const resource = { resourceTypeFilter: resourceType, resourceNameFilter: TOPIC, patternTypeFilter: resourcePatternType };
  const filters = [{ ...rule, ...resource, principalFilter: principal, hostFilter: null }];
  return (await connection.call(DeleteAcls, 3, { filters }))?.filterResults[0]?.errorCode;
}

async function runUser(client: Client, user: string, isOver: () => boolean): Promise<void> {
  const { context, draws } = client;
  for (; !isOver(); await pause(client)) {
    await visit(client, { node: draws.pick(nodesOf(context)), user, password: draws.pick(PASSWORDS), isFinal: false });
  }
}

interface Visit extends Pick<AccessTried, "node" | "isFinal"> {
  readonly user: string;
  readonly password: string;
}

/** Logs in and produces. Returns whether the node has made a decision about each request. */
function visit(client: Client, { node, user, password, isFinal }: Visit): Promise<boolean | null> {
  const attempt = async (subject: string, value: string, denial: KafkaErrorName, request: () => Promise<KafkaErrorName | null>) => {
    const complete = client.invoke(null);
    const error = await request();
    const isAllowed = error === "NONE" ? true : error === denial ? false : null;
    client.context.count(`${value === GRANTED ? "write" : "login"}.${isAllowed === null ? "unknown" : isAllowed ? "allowed" : "denied"}`);
    complete(
      isAllowed === null ? null : (invocation) => ({ ...invocation, kind: "accessTried", subject, value, node, isAllowed, isFinal }),
    );
    return isAllowed;
  };
  return withConnection(client, node, LOGIN_PORT, async (connection) => {
    const isLoggedIn = await attempt(
      passwordOf(user),
      password,
      "SASL_AUTHENTICATION_FAILED",
      () => logIn(client, connection, user, password),
    );
    if (isLoggedIn !== true) return isLoggedIn === false;
    for (let left = isFinal ? 1 : RECORDS_PER_LOGIN; left > 0; left--) {
      if (!isFinal) await pause(client);
      if (await attempt(permissionOf(user), GRANTED, "TOPIC_AUTHORIZATION_FAILED", () => produce(client, connection)) === null) {
        return false;
      }
    }
    return true;
  });
}

/** Returns the error from the response, or null if no response arrived. */
async function logIn({ draws }: Client, connection: WireConnection, user: string, password: string): Promise<KafkaErrorName | null> {
  const scram = new ScramClient(MECHANISM, user, password, draws.bytes(16).toHex());
  if ((await connection.call(SaslHandshake, 1, { mechanism: MECHANISM }))?.errorCode !== 0) return null;
  const challenge = await connection.call(SaslAuthenticate, 2, { authBytes: scram.first });
  if (challenge?.errorCode !== 0) return null;
  const verdict = await connection.call(SaslAuthenticate, 2, { authBytes: scram.final(challenge.authBytes) });
  if (verdict?.errorCode === 0) scram.verify(verdict.authBytes);
  return verdict === null ? null : errorName(verdict.errorCode);
}

/** Returns the error from the response, or null if no response arrived. */
async function produce(client: Client, connection: WireConnection): Promise<KafkaErrorName | null> {
  const recordId = client.context.nextRecordId();
  const record = { timestamp: client.io.clock.wall() - RECORD_AGE_MS, key: null, value: new TextEncoder().encode(recordId), headers: [] };
  const event = { kind: "produced", topic: TOPIC, partition: 0, recordId, idempotent: false } as const;
  const complete = client.invoke((invocation) => ({ ...invocation, ...event, outcome: "unknown", offset: -1 }));
  const topicData = [{ name: TOPIC, topicId: ZERO_UUID, partitionData: [{ index: 0, records: encodeBatch({ records: [record] }) }] }];
  const reply = await connection.call(Produce, PRODUCE_BY_NAME_MAX, { acks: -1, timeoutMs: TIMEOUT_MS, topicData });
  const row = reply?.responses[0]?.partitionResponses[0];
  const error = row === undefined ? null : errorName(row.errorCode);
  const outcome: RequestOutcome = error === "NONE" ? "ok" : error === "TOPIC_AUTHORIZATION_FAILED" ? "failed" : "unknown";
  complete((invocation) => ({ ...invocation, ...event, outcome, offset: outcome === "ok" ? Number(row!.baseOffset) : -1 }));
  return error;
}
