/** Loads records: the pages of a search, the events of a tail, and single records. */
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { api, ApiError, apiResponse, type Loaded, type Query, type Responses, useData } from "../ui/mod.ts";
import { idOf, type ShownRecord } from "./bytes.ts";
import { isComplete } from "./fields/field.ts";
import { decoderQuery } from "./view.ts";

const AS_BYTES = { keyFormat: "base64", valueFormat: "base64" };
const PAGE_RECORDS = 100;
const PAGE_RECORDS_MAX = 1_000;
export const SEARCH_RECORDS_MAX = 10_000;
export const TAIL_RECORDS_MAX = 2_000;
const NOTES_MAX = 20;
const RECORD_BYTES_MAX = 1024 * 1024;
const RETRY_MS = 1_000;
const OUTCOMES_MS = 2_000;
/** A tail sends an event every few seconds, so a longer silence means a lost connection. */
const SILENCE_MS = 20_000;

export type Note = Responses.FoundRecords["skipped"][number];

export type Found = Responses.FoundRecords;

interface Progress extends Pick<Responses.SearchPage, "searchedOffsets" | "remainingOffsets"> {
  /** Undefined before the first page, and null after the last one. */
  readonly cursor: string | null | undefined;
}

const NOTHING: Found = { records: [], unavailable: [], skipped: [], warnings: [] };
const pause = () => new Promise((resolve) => setTimeout(resolve, RETRY_MS));

export type Search = ReturnType<typeof useSearch>;

/** Requests pages until it has enough records. A change of `query` or `generation` starts again. */
export function useSearch(topic: string, query: Query, generation: unknown) {
  const key = JSON.stringify([topic, query, generation]);
  const fresh = { key, ...NOTHING, searchedOffsets: 0, remainingOffsets: 0, cursor: undefined, wanted: PAGE_RECORDS, error: undefined };
  const [stored, setState] = useState<Found & Progress & { key: string; wanted: number; error: Error | undefined }>(fresh);
  const state = stored.key === key ? stored : fresh;
  const isRunning = state.cursor !== null && state.error === undefined && state.records.length < state.wanted;
  useEffect(() => {
    if (!isRunning) return;
    const attempt = new AbortController();
    const { signal } = attempt;
    const limit = Math.min(PAGE_RECORDS_MAX, state.wanted - state.records.length);
    api<Responses.SearchPage>("GET", ["topics", topic, "records"], {
      query: { ...query, ...AS_BYTES, limit, cursor: state.cursor },
      signal,
    })
      .then((page) => ({
        ...page,
        records: [...state.records, ...page.records],
        skipped: [...state.skipped, ...page.skipped].slice(0, NOTES_MAX),
        warnings: [...new Set([...state.warnings, ...page.warnings])].slice(0, NOTES_MAX),
        searchedOffsets: state.searchedOffsets + page.searchedOffsets,
      }), (error: Error) => error instanceof ApiError && error.status === 429 ? pause().then(() => ({})) : { error })
      .then((change) => signal.aborted || setState({ ...state, ...change }));
    return () => attempt.abort();
  }, [key, state === fresh ? null : state]);
  const more = () => {
    const wanted = Math.min(SEARCH_RECORDS_MAX, Math.max(PAGE_RECORDS, 2 * state.records.length, state.wanted));
    setState({ ...state, wanted, error: undefined });
  };
  return { ...state, isRunning, more, cancel: () => setState({ ...state, wanted: 0 }) };
}

interface TailState extends Found {
  readonly key: string;
  readonly hasBegun: boolean;
  /** The reason why the tail does not work. It tries again, unless the node has refused it. */
  readonly error?: Error | undefined;
}

/** Follows a topic, newest records first. @param mode `on`, `paused`, or empty to forget the records and the position. */
export function useTail(topic: string, query: Query, mode: string): TailState {
  const isOn = mode === "on";
  const key = JSON.stringify([topic, query, mode === ""]);
  const fresh = { key, ...NOTHING, hasBegun: false };
  const [state, setState] = useState<TailState>(fresh);
  const cursor = useRef<string | null>(null);
  useEffect(() => {
    cursor.current = null;
    setState(fresh);
  }, [key]);
  useEffect(() => {
    if (!isOn) return;
    const attempt = new AbortController();
    const { signal } = attempt;
    const add = (id: string, { records, unavailable, skipped, warnings }: Found) => {
      cursor.current = id;
      setState((old) => ({
        key,
        hasBegun: true,
        unavailable,
        records: [...records.toReversed(), ...old.records].slice(0, TAIL_RECORDS_MAX),
        skipped: [...skipped, ...old.skipped].slice(0, NOTES_MAX),
        warnings: [...old.warnings, ...warnings].slice(0, NOTES_MAX),
      }));
    };
    const run = async () => {
      for (; !signal.aborted; await pause()) {
        const error = await follow(topic, { ...query, cursor: cursor.current }, signal, add).catch((error: Error) => error);
        if (!signal.aborted) setState((old) => ({ ...old, error }));
        if (error instanceof ApiError && error.status >= 400 && error.status < 500) return;
      }
    };
    run();
    return () => attempt.abort();
  }, [key, isOn]);
  return state.key === key ? state : fresh;
}

/** Reads one stream, and returns the reason for its end. `EventSource` would hide the problem of a refused request. */
async function follow(topic: string, query: Query, stop: AbortSignal, add: (id: string, found: Found) => void): Promise<Error> {
  const silence = new AbortController();
  const watch = () => setTimeout(() => silence.abort(new Error("No events arrive: a proxy may be buffering them")), SILENCE_MS);
  let timer = watch();
  try {
    const signal = AbortSignal.any([stop, silence.signal]);
    const { body } = await apiResponse("GET", ["topics", topic, "tail"], { query: { ...query, ...AS_BYTES }, signal });
    const reader = body!.pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = "", chunk; !(chunk = await reader.read()).done && !stop.aborted;) {
      clearTimeout(timer);
      timer = watch();
      const events = (rest + chunk.value).split("\n\n");
      rest = events.pop()!;
      for (const event of events) {
        const { id, data } = Object.fromEntries(event.split("\n").map((line) => line.split(/: (.*)/s, 2)));
        if (data === undefined) continue;
        const content = JSON.parse(data);
        if (id === undefined) return new ApiError(content.status, content.detail);
        add(id, content);
      }
    }
    return new Error("The node has closed the connection");
  } finally {
    clearTimeout(timer);
  }
}

/** Reads uncommitted records again until their transactions end. A tail gets nearly all transactional records before their commit. */
export function useOutcomes(topic: string, query: Query, listed: readonly ShownRecord[]) {
  const ended = useMemo(() => new WeakMap<ShownRecord, ShownRecord>(), []);
  const isOpen = (record: ShownRecord) => record.transaction === "open" && !ended.has(record);
  const load = async (signal: AbortSignal) => {
    for (const [partition, open] of Map.groupBy(listed.filter(isOpen), ({ partition }) => partition)) {
      const byOffset = new Map(open.map((record) => [record.offset, record]));
      const [first, last] = [Math.min(...byOffset.keys()), Math.max(...byOffset.keys())];
      const count = listed.filter((record) => record.partition === partition && record.offset >= first && record.offset <= last).length;
      const range = { partitions: partition, order: "oldest", offset: first, limit: Math.min(PAGE_RECORDS_MAX, count) };
      const page = await api<Responses.SearchPage>("GET", ["topics", topic, "records"], {
        query: { ...query, ...AS_BYTES, ...range },
        signal,
      });
      for (const { offset, transaction } of page.records) {
        const record = byOffset.get(offset);
        if (record && transaction !== "open") ended.set(record, { ...record, transaction });
      }
    }
  };
  const loaded = useData(load, [topic], listed.some(isOpen) ? OUTCOMES_MS : null);
  return { records: useMemo(() => listed.map((record) => ended.get(record) ?? record), [listed, loaded]), error: loaded.error };
}

/** Returns the record with an id such as `2:1042`. Loads it, unless the list has all of it. */
export function useRecord(topic: string, id: string, records: readonly ShownRecord[]): Loaded<ShownRecord> {
  const listed = records.find((record) => idOf(record) === id);
  const complete = listed && isComplete(listed) ? listed : undefined;
  const [partition = NaN, offset = NaN] = id.split(":").map(Number);
  const keys = [topic, id, ...Object.values(decoderQuery(topic))];
  const loaded = useData(async (signal) => complete ?? await loadRecord(topic, partition, offset, signal), keys, null);
  // The list may not have the record, for example when a tail has moved on.
  const current = useOutcomes(topic, {}, loaded.data ? [loaded.data] : []);
  return complete ? { data: complete, error: undefined } : { data: current.records[0], error: loaded.error ?? current.error };
}

/** Returns a record with up to 1 MiB of its key and value. */
export async function loadRecord(topic: string, partition: number, offset: number, signal?: AbortSignal): Promise<ShownRecord> {
  const query = { offset, limit: 1, maxBytes: RECORD_BYTES_MAX, ...AS_BYTES, ...decoderQuery(topic) };
  const page = await api<Responses.RecordPage>("GET", ["topics", topic, "partitions", partition, "records"], { query, signal });
  const [record] = page.records;
  if (record?.offset !== offset) {
    const next = record ? `. The next one is at offset ${record.offset}` : "";
    throw new ApiError(404, `Partition ${partition} has no record at offset ${offset}${next}`);
  }
  const truncated = [record.key, record.value, ...record.headers.map(({ value }) => value)].some((payload) => payload?.truncated);
  return { ...record, partition, truncated };
}
