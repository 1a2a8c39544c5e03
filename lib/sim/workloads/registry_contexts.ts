/** Clients use the schemas, settings, aliases and modes of two contexts through random nodes. Both contexts count their ids from 1. */
import { namedOracles } from "../oracles/mod.ts";
import { type Client, NO_RESTARTS, runClient } from "./client.ts";
import { nodesOf } from "./node_visits.ts";
import { addVersion, list, outcomeOf, overlap, readId, register, remove, RETRY_MS, schemaWith, send } from "./registry.ts";
import { type Budget, runClients } from "./run_clients.ts";
import type { Workload } from "./types.ts";

const KIND = "registry-contexts";
const CONTEXTS = [":.x:", ":.y:"];
const SUBJECTS = ["a", "b"];

/** A value that clients overwrite. No setting affects another one, or the subjects above. */
interface Setting {
  readonly path: string;
  /** The field of the response that has the value. */
  readonly field: string;
  readonly values: readonly string[];
}

const settingsOf = (context: string) =>
  ({
    level: { path: `/config/${context}level`, field: "compatibilityLevel", values: ["NONE", "BACKWARD", "FORWARD", "FULL"] },
    alias: { path: `/config/${context}old`, field: "alias", values: ["p", "q", "r", "s"] },
    mode: { path: `/mode/${context}mode`, field: "mode", values: ["READWRITE", "READONLY", "IMPORT"] },
    contextMode: { path: `/mode/${context}`, field: "mode", values: ["READWRITE"] },
    latest: { path: `/subjects/${context}latest/versions/latest`, field: "schema", values: [0, 1, 2].map(schemaWith) },
  }) satisfies Record<string, Setting>;
const SETTINGS: readonly Setting[] = CONTEXTS.flatMap((context) => Object.values(settingsOf(context)));

export const registryContexts: Workload = {
  kind: KIND,

  plan: (draws) => ({ kind: KIND, clients: 2, operations: 40, knobs: { pauseMs: draws.between(50, 300) } }),

  run: (context) => runClients(context, "context-client", runOperations, { restarts: NO_RESTARTS }),

  finish: (context, reader) =>
    runClient(context, `contexts-${reader}`, async (client) => {
      const reads = [
        ...SETTINGS.map((setting) => (node: string) => read(client, node, setting)),
        ...CONTEXTS.flatMap((name) => [false, true].map((withDeleted) => (node: string) => list(client, node, withDeleted, name))),
      ];
      await Promise.all(reads.map((readFrom) => compareNodes(client, readFrom)));
    }),

  oracles: namedOracles(["schema-ids", "lost-schema", "deleted-schema", "registry-settings"]),
};

function runOperations(client: Client, budget: Budget): Promise<void> {
  const { draws } = client;
  const node = () => draws.pick(nodesOf(client.context));
  const subject = () => draws.pick(CONTEXTS) + draws.pick(SUBJECTS);
  const changeAndRead = async (changed: readonly Setting[], value: string | null, request: () => ReturnType<typeof send>) => {
    const events = changed.map(({ path }) => ({ kind: "settingChanged", name: path, value } as const));
    const completions = events.map((event) => client.invoke((invocation) => ({ ...invocation, ...event, outcome: "unknown" })));
    const outcome = outcomeOf(await request());
    client.context.count(`changeSetting.${outcome}`);
    events.forEach((event, at) => completions[at]!((invocation) => ({ ...invocation, ...event, outcome })));
    await read(client, node(), draws.pick(changed));
  };
  const putOrDelete = () => {
    const { level, alias, mode, contextMode } = settingsOf(draws.pick(CONTEXTS));
    const setting = draws.pick([level, alias, mode, contextMode]);
    const value = draws.pick(setting.values);
    if (draws.chance(0.35)) return changeAndRead([setting], null, () => send(client, node(), "DELETE", setting.path));
    return changeAndRead([setting], value, () => send(client, node(), "PUT", setting.path, { [setting.field]: value }));
  };
  const deleteModes = () => {
    const prefix = `/mode/${draws.pick(["", ...CONTEXTS])}`;
    const modes = SETTINGS.filter(({ path }) => path.startsWith(prefix));
    return changeAndRead(modes, null, () => send(client, node(), "DELETE", `${prefix}?recursive=true`));
  };
  const makeLatest = () => {
    const context = draws.pick(CONTEXTS);
    const { latest } = settingsOf(context);
    const schema = draws.pick(latest.values);
    return changeAndRead([latest], schema, () => addVersion(client, node(), `${context}latest`, { schema, version: -1 }));
  };
  const registerAndRead = async () => {
    const name = subject();
    const id = await register(client, node(), name);
    if (id !== null) await readId(client, node(), id, name);
  };
  return overlap(client, budget, [
    putOrDelete,
    putOrDelete,
    putOrDelete,
    makeLatest,
    registerAndRead,
    () => draws.chance(0.5) ? deleteModes() : remove(client, "deleteSubject", subject(), ""),
    () => draws.chance(0.5) ? read(client, node(), draws.pick(SETTINGS)) : list(client, node(), draws.chance(0.5), draws.pick(CONTEXTS)),
  ]);
}

/** Fails if the nodes give the same different answers twice. Once is not enough: a change with an unknown outcome may arrive meanwhile. */
async function compareNodes(client: Client, readFrom: (node: string) => Promise<object | undefined>): Promise<void> {
  for (let previous = "";;) {
    const answers = new Map<string, string>();
    for (const node of nodesOf(client.context)) {
      let answer;
      while ((answer = await readFrom(node)) === undefined) await client.sleep(RETRY_MS);
      answers.set(JSON.stringify(answer), node);
    }
    if (answers.size === 1) return;
    const difference = [...answers].map(([text, node]) => `${node} has ${text}`).join(", ");
    if (difference === previous) return client.world.fail(`equal-registries: ${difference}`);
    previous = difference;
  }
}

/** Returns undefined if the node has not answered. */
async function read(client: Client, node: string, { path, field }: Setting) {
  const invokedAt = client.world.now;
  const response = await send(client, node, "GET", path);
  if (response === null || response.status === 503) return undefined;
  const seen = { name: path, value: response.body[field] as string | undefined ?? null };
  client.observe((invocation) => ({ ...invocation, ...seen, kind: "settingRead", node }), invokedAt);
  return seen;
}
