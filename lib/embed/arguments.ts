/** Checks the options of an embedded broker, and the arguments of its methods. */
import { EMBEDDING_CALLER } from "../broker/mod.ts";
import { input, NEW_ACL, TOPIC_ADVICE } from "../client/mod.ts";
import { RequestRefused } from "./errors.ts";
import type { Nodes, TimedCall } from "./nodes.ts";
import type { RecordsOptions } from "./records.ts";
import type { FixtureTopic } from "./topics.ts";

const { dictionary, integer, list, object, oneOf, optional, text } = input;

/** Returns an argument of a method in its normal form. @throws {RequestRefused} `INVALID_CONFIG` */
export const argument = <T>(method: string, name: string, expected: input.Check<T>, value: unknown): T =>
  input.check(value, expected, name, (why) => new RequestRefused("INVALID_CONFIG", `Cannot call ${method}(): ${why}`));

const SETTINGS = optional(dictionary(input.settingValue));
const TOPIC_FIELDS = { partitions: optional(integer(-1)), replicationFactor: optional(integer(-1, 32_767)), configs: SETTINGS };
const NAMED_TOPIC = object<FixtureTopic & { name: string }>({ name: text, ...TOPIC_FIELDS }, TOPIC_ADVICE);
const TLS = object({ clientAuth: oneOf("requested", "required") });

/** One check for each option of `Broker.start`. */
export const BROKER_FIELDS = {
  storage(value: unknown, name: string): string {
    if (typeof value !== "string" || value === "") input.rejectType(name, value || undefined, '"memory" or the path of a directory');
    // Such a name would create a directory, and later tests would find its data.
    const isMisspelled = value !== "memory" && /^:?(in.?)?memory:?$/i.test(value);
    return isMisspelled ? input.reject(name, `is "${value}": did you mean "memory"? For a directory, write "./${value}"`) : value;
  },
  listen: optional((value, name) => input.isList(value) ? list(address)(value, name) : address(value, name)),
  admin: optional(address),
  schemaRegistry: optional(input.boolean),
  topics: optional(list((value, name) => typeof value === "string" ? value : NAMED_TOPIC(value, name))),
  settings: SETTINGS,
  tls: optional((value, name) =>
    typeof value === "boolean"
      ? value
      : input.tagOf(value) === "Object"
      ? TLS(value, name)
      : input.rejectType(name, value, "true, false or { clientAuth }")
  ),
  users: optional(dictionary(text)),
  acls: optional(list(NEW_ACL)),
};

export const BROKER_ADVICE = {
  "storage": "data dataDir directory dir path log.dirs memory inMemory",
  'write listen: "127.0.0.1:9092"': "port host listeners",
  "tls": "ssl",
  "users": "sasl",
  "settings": "config configs properties num.partitions auto.create.topics.enable",
};

export const TOPIC = optional(object<FixtureTopic>(TOPIC_FIELDS, TOPIC_ADVICE));

const WAIT_OPTIONS = optional(object<{ timeoutMs?: number }>({ timeoutMs: optional(input.milliseconds) }));

/** Begins a call with the timeout in `options`. @throws {RequestRefused} `INVALID_CONFIG` @throws {Closed} */
export function timedCall(nodes: Nodes, method: string, options?: unknown): TimedCall {
  const timeoutMs = argument(method, "options", WAIT_OPTIONS, options)?.timeoutMs ?? nodes.waitMs;
  nodes.checkOpen();
  return { method, timeoutMs, caller: EMBEDDING_CALLER, deadline: nodes.io.deadlines.in(method, timeoutMs) };
}

export const RECORDS_OPTIONS = optional(object<RecordsOptions<"text" | "json" | "bytes">>({
  partition: optional(integer(0)),
  from: optional(start),
  count: optional(integer(0, Number.MAX_SAFE_INTEGER)),
  decode: optional(oneOf("text", "json", "bytes")),
  timeoutMs: optional(input.milliseconds),
}, { from: "fromBeginning offset since", count: "limit max", decode: "encoding format" }));

function start(value: unknown, name: string): NonNullable<RecordsOptions["from"]> {
  if (value === "start" || value === "end") return value;
  if (typeof value === "number" || typeof value === "bigint") return integer(0, Number.MAX_SAFE_INTEGER)(value, name);
  if (input.tagOf(value) !== "Date") input.rejectValue(name, value, '"start", "end", an offset as a number, or a Date');
  return (value as Date).getTime() >= 0 ? value as Date : input.reject(name, "is an invalid date, or before 1970");
}

function address(value: unknown, name: string): string {
  return typeof value === "string" ? value : input.rejectType(name, value, 'an address such as "127.0.0.1:0"');
}
