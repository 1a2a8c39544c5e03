/**
 * Adapts described settings to the form in which Apache Kafka returns them (KIP-226). This concerns settings with several units, such as
 * `log.retention.ms`, `.minutes` and `.hours`, and settings with two names. The HTTP API does not use this form, which hides some sources.
 */
import type { ConfigResourceType } from "../../state/metadata/image.ts";
import type { ConfigRow } from "./describe.ts";
import { brokerSettingByName, SETTINGS_OF } from "../declarations/names.ts";
import type { NodeSettings, SourcedValue } from "../node_settings.ts";
import { normalizeValue } from "../declarations/setting.ts";

/** For each topic setting that has broker settings in several units: their names, the finest unit first. */
const UNITS: ReadonlyMap<string, readonly string[]> = new Map(
  SETTINGS_OF.topic.flatMap(({ name, synonyms = [] }) => synonyms.length > 1 ? [[name, synonyms.map((one) => one.name)]] : []),
);

/** Converts the rows of a single topic, broker or other resource. */
export function kafkaRows(type: ConfigResourceType, rows: readonly ConfigRow[], settings: NodeSettings): readonly ConfigRow[] {
  if (type === "topic") return rows.map((row) => topicRow(row, settings));
  return type === "broker" ? rows.flatMap((row) => [brokerRow(row, settings), ...aliasRows(row)]) : rows;
}

function topicRow(row: ConfigRow, settings: NodeSettings): ConfigRow {
  // Kafka has no broker setting for it, and so lists no default.
  if (row.name === "remote.storage.enable") return { ...row, synonyms: row.synonyms.filter(({ source }) => source !== "default") };
  const names = UNITS.get(row.name);
  if (names === undefined) return row;
  // The lookup is skipped in the usual case, because a request can describe thousands of topics.
  const isSet = row.synonyms.some(({ name, source }) => name === names[0] && source !== "default");
  const inherited = isSet ? synonymsOf(names, settings) : [];
  if (row.source !== "topic") return { ...row, source: inherited[0]?.source ?? "default", synonyms: inherited };
  // Unlike Kafka, always list the inherited value. Without it, a client cannot tell whether removing the override deletes records.
  const [own, next] = row.synonyms;
  const converted = { ...next!, name: names[0]! };
  return { ...row, synonyms: [own!, ...isSet ? inherited : [converted]] };
}

function brokerRow(row: ConfigRow, settings: NodeSettings): ConfigRow {
  const names = [...UNITS.values()].find((names) => names.includes(row.name));
  return names === undefined ? row : { ...row, synonyms: synonymsOf(names.slice(names.indexOf(row.name)), settings) };
}

/** Returns the values of the settings, each in its own unit. Like Kafka, returns none if the first setting has no value. */
function synonymsOf(names: readonly string[], settings: NodeSettings): readonly SourcedValue[] {
  const values = names.map((name) => {
    const setting = brokerSettingByName.get(name)!;
    return settings.sourced(name)
      .filter(({ source }) => source !== "default" || !setting.nullIfUnset)
      .map((one) => ({ ...one, value: normalizeValue(setting, one.value) }));
  });
  return values[0]!.length === 0 ? [] : values.flat();
}

function aliasRows(row: ConfigRow): readonly ConfigRow[] {
  const { aliases = [] } = brokerSettingByName.get(row.name)!;
  return aliases.map((name) => ({ ...row, name, synonyms: row.synonyms.map((one) => ({ ...one, name })) }));
}
