/** How the records of a topic are shown: columns and decoders. The choice is part of the URL, and the browser remembers it. */
import { useEffect, useMemo, useRef } from "preact/hooks";
import { param, recall, remember, setParams } from "../ui/mod.ts";
import type { ShownRecord } from "./bytes.ts";
import { parsePaths, type Path, pathText } from "./fields/path.ts";
import { proposeColumns, SURVEYED_RECORDS } from "./fields/survey.ts";

const CHOICES = ["columns", "keyDecoder", "valueDecoder"] as const;
type Choice = typeof CHOICES[number];

/** Returns a choice. A link overrides what the browser remembers, but does not replace it. */
export const chosen = (topic: string, choice: Choice): string => param(choice) || recall(`${choice}.${topic}`);

export function choose(topic: string, choice: Choice, value: string): void {
  remember(`${choice}.${topic}`, value);
  setParams({ [choice]: value });
}

export const choicesOf = (topic: string) => Object.fromEntries(CHOICES.map((choice) => [choice, chosen(topic, choice)]));

export const decoderQuery = (topic: string) => ({ keyDecoder: chosen(topic, "keyDecoder"), valueDecoder: chosen(topic, "valueDecoder") });

/** Adds the remembered choices to the URL. */
export function useChoicesInUrl(topic: string): void {
  const isMissing = CHOICES.some((choice) => param(choice) !== chosen(topic, choice));
  useEffect(() => void (isMissing && setParams(choicesOf(topic))), [isMissing]);
}

export interface ColumnChoice {
  readonly paths: readonly Path[];
  /** The records from which the proposal comes. */
  readonly sample: readonly ShownRecord[];
  /** Whether the URL has columns that are no paths. */
  readonly isInvalid: boolean;
  has(path: Path): boolean;
  toggle(path: Path): void;
  /** Returns to the proposed columns. */
  reset(): void;
}

export function useColumnChoice(topic: string, records: readonly ShownRecord[]): ColumnChoice {
  const sample = useSample(records, JSON.stringify(decoderQuery(topic)));
  const proposed = useMemo(() => proposeColumns(sample), [sample]);
  const given = parsePaths(chosen(topic, "columns"));
  const byText = new Map((given?.length ? given : proposed).map((path) => [pathText(path), path]));
  return {
    paths: [...byText.values()],
    sample,
    isInvalid: given === null,
    has: (path) => byText.has(pathText(path)),
    toggle(path) {
      const texts = new Set(byText.keys());
      if (!texts.delete(pathText(path))) texts.add(pathText(path));
      choose(topic, "columns", [...texts].join() || "value");
    },
    reset: () => choose(topic, "columns", ""),
  };
}

/** Returns the first full page, or the longest list so far. So a filter or a new record does not change the columns. */
function useSample(records: readonly ShownRecord[], decoders: string): readonly ShownRecord[] {
  const sample = useRef({ decoders, records });
  const isLonger = sample.current.records.length < Math.min(records.length, SURVEYED_RECORDS);
  if (isLonger || sample.current.decoders !== decoders) sample.current = { decoders, records: records.slice(0, SURVEYED_RECORDS) };
  return sample.current.records;
}
