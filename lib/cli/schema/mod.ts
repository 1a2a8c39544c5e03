/** `barnabas schema`: the subjects, versions and settings of a schema registry. */
import { pooledMap } from "@std/async/pool";
import type { Schema, SchemaType } from "../../formats/mod.ts";
import type { Context } from "../framework/context.ts";
import { command, type CommandGroup, type FlagValues } from "../framework/declare.ts";
import { CheckFailed, CommandFailed, UsageError } from "../framework/exit.ts";
import { visible } from "../framework/output.ts";
import { parsePairs } from "../framework/values.ts";
import { fileBytes, utf8Text, whole } from "../records/input.ts";
import {
  inPath,
  nullFor,
  parseSubjectVersion,
  REGISTRY_FLAG,
  RegistryClient,
  RegistryCode,
  type SubjectVersion,
} from "./registry_client.ts";

const VERSION = { type: "integer", value: "N", min: 1 } as const;
const SUBJECT = { label: "SUBJECT", help: "usually TOPIC-value or TOPIC-key", completes: "subject" } as const;
const DELETED = { type: "boolean", help: "include versions that are deleted, but not permanently" } as const;

/** Number of requests that `list` sends at the same time. */
const PARALLEL_REQUESTS = 8;

const list = command({
  name: "list",
  summary: "list the subjects with their latest version, or the versions of one subject",
  connects: true,
  json: "an array of subject, version, id, schemaType",
  flags: { "deleted": DELETED, "registry": REGISTRY_FLAG },
  arguments: { subject: { ...SUBJECT, optional: true } },
  examples: [
    { command: "barnabas schema list", does: "all subjects" },
    { command: "barnabas schema list orders-value", does: "all versions of a subject" },
  ],
  async run(context, { flags: { registry: address, deleted }, args: { subject } }) {
    const { out } = context;
    const registry = new RegistryClient(context, address);
    const versionsOf = (name: string) => registry.request<number[]>(`/subjects/${inPath(name)}/versions?deleted=${deleted}`, "length");
    // "latest" does not name a deleted version.
    const latestOf = async (name: string) => registry.version(name, deleted ? Math.max(...await versionsOf(name)) : null, deleted);
    const lookups = subject === null
      ? (await registry.subjects(deleted)).map((name) => () => latestOf(name))
      : (await versionsOf(subject)).map((version) => () => registry.version(subject, version, deleted));
    const deletedMeanwhile = nullFor(RegistryCode.unknownSubject, RegistryCode.unknownVersion);
    const pool = pooledMap(PARALLEL_REQUESTS, lookups, (lookUp) => lookUp().catch(deletedMeanwhile));
    const found = await Array.fromAsync(pool).catch(({ errors }: AggregateError) => Promise.reject(errors[0]));
    const rows = found.filter((one) => one !== null).map(({ subject, version, id, schemaType }) => ({ subject, version, id, schemaType }));
    const columns = [{ title: "SUBJECT" }, { title: "VERSION", align: "right" }, { title: "ID", align: "right" }, {
      title: "TYPE",
    }] as const;
    await out.result(rows, () => out.table(columns, rows.map((row) => Object.values(row))));
    if (rows.length === 0) out.note('There are no subjects. Add one with "barnabas schema register"');
  },
});

const show = command({
  name: "show",
  summary: "print a schema",
  details: "Prints only the schema to standard output, and its version, id and references to standard error.",
  connects: true,
  json: "schema, schemaType, references; for a subject also subject, version, id",
  flags: {
    "version": { ...VERSION, help: "version of the subject; default the latest" },
    "id": { ...VERSION, min: 0, help: "id of a schema, instead of a subject" },
    "deleted": DELETED,
    "registry": REGISTRY_FLAG,
  },
  arguments: { subject: { ...SUBJECT, optional: true } },
  examples: [
    { command: "barnabas schema show orders-value | jq .", does: "the latest version, indented" },
    { command: "barnabas schema show --id 7", does: "the schema that a record names" },
  ],
  async run(context, { flags, args: { subject } }) {
    const { out, host } = context;
    if ((subject === null) === (flags.id === null)) throw new UsageError("Choose one of SUBJECT and --id");
    if (flags.id !== null && flags.version !== null) throw new UsageError("Choose one of --version and --id");
    const registry = new RegistryClient(context, flags.registry);
    const found: Schema & Partial<SubjectVersion> =
      await (subject === null ? registry.withId(flags.id!) : registry.version(subject, flags.version, flags.deleted));
    if (!out.isJson) {
      out.note(visible(`${found.schemaType} schema with id ${flags.id ?? `${found.id}, version ${found.version} of "${found.subject}"`}`));
      for (const one of found.references) out.note(visible(`Reference: ${one.name}=${one.subject}:${one.version}`));
    }
    const text = found.schema.trimEnd();
    await out.result(found, () => `${host.isOutTerminal ? text.replace(/[^\n\t]+/g, visible) : text}\n`);
  },
});

const FILE_FLAGS = {
  "type": {
    type: "choice",
    choices: ["avro", "protobuf", "json"],
    help: "format of the schema; default by the end of the file name: .avsc, .proto or .schema.json",
  },
  "reference": {
    type: "list",
    value: "NAME=SUBJECT[:VERSION]",
    help: "a schema that this one uses; NAME is the Avro name, import path or $ref",
  },
  "normalize": { type: "boolean", help: "ignore any order in the schema that has no meaning" },
  "registry": REGISTRY_FLAG,
} as const;
const FILE_ARGUMENTS = { subject: SUBJECT, file: { label: "FILE", help: "the schema; - is standard input", completes: "file" } } as const;
/** Plain ".json" is missing on purpose, because Avro schemas often have it too. */
const ENDINGS = [[".avsc", "avro"], [".proto", "protobuf"], [".schema.json", "json"]] as const;

/** Returns the request that sends the schema in a file. */
async function postOf({ host }: Context, registry: RegistryClient, file: string, flags: FlagValues<typeof FILE_FLAGS>) {
  const type = flags.type ?? ENDINGS.find(([ending]) => file.endsWith(ending))?.[1];
  if (type === undefined) throw new UsageError(`Cannot tell the format of "${file}" from its name: add --type avro, protobuf or json`);
  const text = utf8Text(await whole(fileBytes(host, file, () => {}), `"${file}"`));
  if (text === null) throw new CommandFailed(`Cannot use "${file}": convert it to UTF-8`);
  const references = await Promise.all(
    parsePairs("--reference", flags.reference).map(async ([name, target]) => {
      const [subject, version] = parseSubjectVersion(target);
      return { name, subject, version: version ?? (await registry.version(subject, null)).version };
    }),
  );
  const body: Schema = { schemaType: type.toUpperCase() as SchemaType, schema: text.trim(), references };
  return { method: "POST", body };
}

const register = command({
  name: "register",
  summary: "add a schema as the next version of a subject",
  details: "Changes nothing if the subject already has the schema. The registry refuses an incompatible schema.",
  connects: true,
  json: "subject, version, id",
  flags: FILE_FLAGS,
  arguments: FILE_ARGUMENTS,
  examples: [
    { command: "barnabas schema register orders-value order.avsc", does: "for the values of the topic orders" },
    { command: "barnabas schema register orders-value order.proto --reference money.proto=money:1", does: "with an import" },
  ],
  async run(context, { flags, args: { subject, file } }) {
    const registry = new RegistryClient(context, flags.registry);
    const post = await postOf(context, registry, file, flags);
    const send = (path: string) =>
      registry.request<Partial<SubjectVersion>>(
        `/subjects/${inPath(subject)}${path}${flags.normalize ? "?normalize=true" : ""}`,
        "id",
        post,
      );
    const added = await send("/versions");
    // Some registries return only the id.
    const { id, version } = added.version ? added : await send("");
    await context.out.result(
      { subject, version, id },
      () => `${visible(`The schema is version ${version} of "${subject}", with id ${id}`)}\n`,
    );
  },
});

const check = command({
  name: "check",
  summary: "check whether a schema is compatible with a subject; exit code 0 or 1",
  details: "Applies the compatibility level of the subject, and registers nothing.",
  connects: true,
  json: "compatible, messages",
  flags: { "version": { ...VERSION, help: "compare only with this version" }, ...FILE_FLAGS },
  arguments: FILE_ARGUMENTS,
  examples: [{ command: "barnabas schema check orders-value order.avsc", does: "before a deployment" }],
  async run(context, { flags, args: { subject, file } }) {
    const registry = new RegistryClient(context, flags.registry);
    const versions = `/subjects/${inPath(subject)}/versions`;
    const path = `/compatibility${versions}${flags.version === null ? "" : `/${flags.version}`}?verbose=true${
      flags.normalize ? "&normalize=true" : ""
    }`;
    const post = await postOf(context, registry, file, flags);
    const reply = await registry.request<{ is_compatible: boolean; messages?: string[] }>(path, "is_compatible", post);
    const [compatible, messages] = [reply.is_compatible, reply.messages ?? []];
    const lines = [`The schema is ${compatible ? "" : "not "}compatible with "${subject}"`, ...messages.map((message) => `  ${message}`)];
    await context.out.result({ compatible, messages }, () => `${lines.map(visible).join("\n")}\n`);
    if (!compatible) throw new CheckFailed();
    if (await registry.request(versions, null).catch(nullFor(RegistryCode.unknownSubject)) === null) {
      context.out.note(`Subject "${subject}" does not exist yet, so every valid schema is compatible`);
    }
  },
});

const remove = command({
  name: "delete",
  summary: "delete a subject or one of its versions",
  details: "Consumers can still read the records of a deleted schema, unless you add --permanent.",
  connects: true,
  isDestructive: true,
  json: "subject, versions, permanent",
  flags: {
    "version": { ...VERSION, help: "delete only this version" },
    "permanent": { type: "boolean", help: "also remove the text of the schema, so that its records cannot be decoded" },
    "registry": REGISTRY_FLAG,
  },
  arguments: { subject: SUBJECT },
  examples: [{ command: "barnabas schema delete orders-value --version 3", does: "one version" }],
  async run(context, { flags: { registry: address, version, permanent }, args: { subject } }) {
    const registry = new RegistryClient(context, address);
    const path = `/subjects/${inPath(subject)}${version === null ? "" : `/versions/${version}`}`;
    const what = `${version === null ? "all versions" : `version ${version}`} of "${subject}"${permanent ? " permanently" : ""}`;
    const effect = permanent ? "so that consumers can never decode its records again" : "so that producers can no longer look it up";
    await registry.confirm(`Delete ${what}, ${effect}`);
    const { alias } = await registry.settings(subject);
    if (alias) {
      const advice = `Name that subject, or remove the alias with DELETE /config/${inPath(subject)}`;
      throw new CommandFailed(`"${subject}" is an alias, so this would delete schemas of "${alias}". ${advice}`);
    }
    const send = (query: string) => registry.request<number | number[]>(path + query, null, { method: "DELETE" });
    // The API deletes permanently only after a soft deletion.
    if (permanent) await send("").catch(nullFor(RegistryCode.subjectDeleted, RegistryCode.versionDeleted, RegistryCode.unknownSubject));
    const versions = [await send(permanent ? "?permanent=true" : "")].flat();
    await context.out.result({ subject, versions, permanent }, () => `Deleted ${what}\n`);
  },
});

const LEVELS = [...["BACKWARD", "FORWARD", "FULL"].flatMap((level) => [level, `${level}_TRANSITIVE`]), "NONE", "DEFAULT"];
const MODES = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT", "DEFAULT"];

const config = command({
  name: "config",
  summary: "show or change the compatibility level and the mode",
  details: "Prints the values in effect. DEFAULT removes a value, so that a subject follows the whole registry again.",
  connects: true,
  json: "compatibility, mode",
  flags: {
    "compatibility": { type: "string", value: "LEVEL", help: LEVELS.join(", "), completes: LEVELS },
    "mode": { type: "string", value: "MODE", help: MODES.join(", "), completes: MODES },
    "force": { type: "boolean", help: "allow the mode IMPORT although schemas exist" },
    "registry": REGISTRY_FLAG,
  },
  arguments: { subject: { ...SUBJECT, help: "default: the whole registry", optional: true } },
  examples: [
    { command: "barnabas schema config orders-value --compatibility FULL", does: "old and new consumers can read old and new records" },
    { command: "barnabas schema config --mode READONLY", does: "refuse changes" },
  ],
  async run(context, { flags, args: { subject } }) {
    // A read-only mode refuses a new level, so no order of the two changes would always work.
    if (flags.compatibility !== null && flags.mode !== null) throw new UsageError("Choose one of --compatibility and --mode");
    const registry = new RegistryClient(context, flags.registry);
    const end = subject === null ? "" : `/${inPath(subject)}`;
    const [name, path, accepted] = flags.mode === null
      ? ["compatibility", `/config${end}`, LEVELS] as const
      : ["mode", `/mode${end}?force=${flags.force}`, MODES] as const;
    const value = flags[name]?.toUpperCase();
    if (value !== undefined) {
      if (!accepted.includes(value)) throw new UsageError(`Invalid "--${name} ${flags[name]}": accepted are ${accepted.join(", ")}`);
      // A deletion would also remove the other settings, such as an alias or rules. Older registries ignore null.
      const deletes = value === "DEFAULT" && (name === "mode" || Object.keys(await registry.settings(subject)).length === 1);
      const body = { [name]: value === "DEFAULT" ? null : value };
      await registry.request(path, null, deletes ? { method: "DELETE" } : { method: "PUT", body });
    }
    const read = async (path: string, field: string) =>
      (await registry.request<Record<string, string>>(`${path}${end}?defaultToGlobal=true`, field))[field]!;
    const values = { compatibility: await read("/config", "compatibilityLevel"), mode: await read("/mode", "mode") };
    await context.out.result(values, () => context.out.fields(Object.entries(values)));
  },
});

export const schemaGroup: CommandGroup = {
  name: "schema",
  summary: "list, show, register, check and delete schemas in a schema registry",
  commands: [list, show, register, check, remove, config],
};
