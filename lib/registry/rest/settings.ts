/** The routes below `/config` and `/mode`. Without a subject, they concern the context of the base URL. */
import { ANONYMOUS } from "../../broker/mod.ts";
import {
  addsToContract,
  checkSubjectName,
  deleteConfig,
  deleteMode,
  hasDefaults,
  isContext,
  referencedName,
  RegistryError,
  setConfig,
  setMode,
} from "../state/mod.ts";
import { configBody, modeBody } from "./bodies.ts";
import type { RegistryRequest, Route } from "./request.ts";

export const SETTING_ROUTES: readonly Route[] = [
  // Every subject shows the global settings anyway.
  { method: "GET", path: "/config", access: "everyone", handle: getConfig },
  { method: "GET", path: "/config/:subject", access: "describe", handle: getConfig },
  { method: "PUT", path: "/config/:subject?", access: "alter-configs", handle: putConfig },
  {
    method: "DELETE",
    path: "/config/:subject?",
    access: "alter-configs",
    handle: (request) => request.change((registry) => deleteConfig(registry, request.subject)),
  },
  { method: "GET", path: "/mode", access: "everyone", handle: getMode },
  { method: "GET", path: "/mode/:subject", access: "describe", handle: getMode },
  { method: "PUT", path: "/mode/:subject?", access: "alter-configs", handle: putMode },
  {
    method: "DELETE",
    path: "/mode/:subject?",
    access: "alter-configs",
    handle: async (request) => ({
      mode: await request.change((registry) => deleteMode(registry, request.subject, request.flag("recursive"))),
    }),
  },
];

const inherits = (request: RegistryRequest): boolean => hasDefaults(request.subject) || request.flag("defaultToGlobal");
const ADVICE = "set defaultToGlobal=true for the one in effect";

async function getConfig(request: RegistryRequest) {
  const { subject } = request;
  const registry = await request.registry();
  const config = registry.config(subject);
  // Metadata and rules can hold secrets. Any user can read them through a subject, but a stranger must not.
  if (request.call.caller.principal === ANONYMOUS && addsToContract(config)) request.access.check("describe", subject);
  if (inherits(request) || registry.ownConfig(subject) !== undefined) return config;
  throw new RegistryError("no-config", `Subject "${subject}" has no compatibility level of its own: ${ADVICE}`);
}

async function putConfig(request: RegistryRequest) {
  const body = await request.services.schemaParser.step(request.deadline, () => configBody(request.body));
  const { compatibility, ...changes } = body;
  if (compatibility !== undefined) changes.compatibilityLevel = compatibility ?? changes.compatibilityLevel ?? null;
  if (Object.keys(changes).length === 0) {
    throw new RegistryError("invalid-config", 'The body has no setting: pass one such as "compatibility"');
  }
  if (changes.alias) checkAlias(request, referencedName(changes.alias, request.subject));
  const { compatibilityLevel, ...others } = await request.change((registry) => setConfig(registry, request.subject, changes));
  return { compatibility: compatibilityLevel, ...others };
}

function checkAlias({ subject, access }: RegistryRequest, target: string): void {
  if (isContext(subject) || isContext(target)) throw new RegistryError("invalid-config", "Only a subject can have or be an alias");
  checkSubjectName(target);
  // Otherwise the caller could send the requests of a more powerful user to any subject.
  access.check("alter-configs", target);
}

async function getMode(request: RegistryRequest) {
  const { subject } = request;
  const registry = await request.registry();
  if (inherits(request) || registry.ownMode(subject) !== undefined) return { mode: registry.mode(subject) };
  throw new RegistryError("no-mode", `Subject "${subject}" has no mode of its own: ${ADVICE}`);
}

async function putMode(request: RegistryRequest) {
  const { mode } = await request.services.schemaParser.step(request.deadline, () => modeBody(request.body));
  // An import chooses ids, which all subjects share.
  if (mode === "IMPORT") request.access.check("alter-configs", "");
  return { mode: await request.change((registry) => setMode(registry, request.subject, mode, request.flag("force"))) };
}
