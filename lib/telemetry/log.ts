/**
 * Structured logging. Each module has its own logger; only the executable configures the output. A log line about a failure contains the
 * operation, target, elapsed time, timeout and cause (architecture rule 10).
 */
import { configureSync, getLogger, type LogRecord, resetSync } from "@logtape/logtape";
import type { LogRing } from "./log_ring.ts";

export type LogLevel = "debug" | "info" | "warn" | "error";
export type LogFormat = "text" | "json";
export type Properties = Readonly<Record<string, unknown>>;

export type Log = (level: LogLevel, event: string, properties?: Properties) => void;

/** Returns the logger of a module, for example `storage`. */
export function logOf(module: string): Log {
  const logger = getLogger(["barnabas", module]);
  return (level, event, properties = {}) => logger[level](event, { ...properties });
}

export interface LogOptions {
  readonly level: LogLevel;
  readonly format: LogFormat;
  /** Writes one log line. `line` ends with a line break. */
  readonly write: (line: string) => void;
  /** Buffer for the last log lines. Lines in the buffer are always JSON. */
  readonly ring?: LogRing;
}

export interface ConfiguredLog {
  setLevel(level: LogLevel): void;
}

/** Configures logging for the whole process. An application with an embedded broker configures logtape itself instead. */
export function configureLog({ level, format, write, ring }: LogOptions): ConfiguredLog {
  const lines = (record: LogRecord) => {
    ring?.push(asJson(record));
    write((format === "json" ? asJson(record) : asText(record)) + "\n");
  };
  const setLevel = (level: LogLevel) => {
    resetSync();
    configureSync({
      sinks: { lines },
      loggers: [
        { category: ["barnabas"], sinks: ["lines"], lowestLevel: level === "warn" ? "warning" : level },
        { category: ["logtape", "meta"], sinks: ["lines"], lowestLevel: "warning" },
      ],
    });
  };
  setLevel(level);
  return { setLevel };
}

const moduleOf = (record: LogRecord): string => record.category.slice(1).join(".");
const event = (record: LogRecord): string => record.message.map(String).join("");

function asJson(record: LogRecord): string {
  const line: Record<string, unknown> = {
    time: new Date(record.timestamp).toISOString(),
    level: record.level,
    module: moduleOf(record),
    event: event(record),
  };
  for (const [name, value] of Object.entries(record.properties)) line[name in line ? `${name}_` : name] = readable(value);
  return JSON.stringify(line);
}

function asText(record: LogRecord): string {
  const time = new Date(record.timestamp).toISOString();
  const rest = Object.entries(record.properties).map(([name, value]) => {
    const text = readable(value);
    return ` ${name}=${typeof text === "string" && /^[\w.:/-]+$/.test(text) ? text : JSON.stringify(text)}`;
  });
  return `${time} ${record.level.toUpperCase().padEnd(7)} ${moduleOf(record)}: ${event(record)}${rest.join("")}`;
}

const readable = (value: unknown): unknown => value instanceof Error ? value.message : typeof value === "bigint" ? Number(value) : value;
