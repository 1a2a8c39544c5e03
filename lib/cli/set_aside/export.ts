/** `barnabas set-aside export`: prints set-aside records in the format that `barnabas produce --format json` reads. */
import type { Responses } from "../../admin/mod.ts";
import {
  type BatchHeader,
  decodeBatch,
  forEachBatch,
  isControl,
  isTransactional,
  readBatchHeader,
  readEndTransactionMarker,
} from "../../protocol/mod.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { visibleJson } from "../framework/output.ts";
import { counted, sumOf } from "../../base/mod.ts";
import { type HttpApi, openApi, URL_FLAG } from "../http/api.ts";
import { jsonLine } from "../records/json_lines.ts";
import { gapIn, listFiles, SELECTION, type SetAsideFile } from "./files.ts";

const DECOMPRESSED_BYTES_MAX = 1 << 30;

/** A file, and all nodes that have it. */
type Copies = SetAsideFile & { readonly nodes: readonly number[] };

export const exportRecords = command({
  name: "export",
  summary: "print set-aside records as JSON lines",
  details: `The lines have the exact keys, values, headers and timestamps. "barnabas produce --format json" writes them back to their
partitions, with new offsets. In a compacted topic, they then replace newer values. Records that several nodes have are printed once.

Records of aborted transactions are left out. If a file ends before the end of a transaction, its outcome is unknown, and you must choose.`,
  connects: true,
  flags: {
    "open-transactions": { type: "choice", help: "what to do with their records", choices: ["include", "skip"] },
    "url": URL_FLAG,
  },
  arguments: { selection: { ...SELECTION, help: "the records to print" } },
  examples: [
    { command: "barnabas set-aside export orders:3 | barnabas produce orders --format json", does: "write the records back" },
    { command: "barnabas set-aside export orders > lost.jsonl", does: "save the records" },
  ],
  async run(context, { flags, args }) {
    const { out, host } = context;
    const api = await openApi(context, flags);
    const list = await listFiles(api, args.selection);
    const files = Array.from(
      Map.groupBy(list.files, ({ id }) => id).values(),
      (copies) => ({ ...copies[0]!, nodes: copies.map(({ node }) => node) }),
    );
    const choice = flags["open-transactions"];
    const outcomes: Awaited<ReturnType<typeof transactionsIn>>[] = [];
    for (const file of files) outcomes.push(await transactionsIn(api, file));
    const openCount = sumOf(outcomes, ({ open }) => open.length);
    if (openCount > 0 && choice === null) {
      throw new UsageError(`The outcome of ${counted(openCount, "transaction")} is unknown: add "--open-transactions include" or "skip"`);
    }
    const printed = new Set<string>();
    let recordCount = 0;
    for (const [at, file] of files.entries()) {
      const { aborted, open } = outcomes[at]!;
      const skipped = new Set([...aborted, ...choice === "skip" ? open.flat() : []]);
      for await (const batch of batchesOf(api, file)) {
        if (batch === "damaged") continue;
        const { header, bytes } = batch;
        const key = `${file.partition} ${header.baseOffset} ${header.crc}`;
        if (isControl(header) || skipped.has(header.baseOffset) || printed.has(key)) continue;
        if (files.some((other) => other !== file && overlaps(other, file.partition, header))) printed.add(key);
        const lines = decodeBatch(bytes, 0, DECOMPRESSED_BYTES_MAX).map((record) => jsonLine({ ...file, ...record }));
        recordCount += lines.length;
        await out.data(lines.map((line) => `${host.isOutTerminal ? visibleJson(line) : line}\n`).join(""));
      }
    }
    out.note(`Exported ${counted(recordCount, "record")} from ${counted(files.length, "file")}`);
    const damaged = files.find((_, at) => outcomes[at]!.isDamaged);
    if (damaged !== undefined) {
      throw new CommandFailed(`A file of "${damaged.topic}-${damaged.partition}" is damaged. The export has only its intact records`);
    }
    const gap = gapIn(list);
    if (gap !== null) throw new CommandFailed(gap);
  },
});

const overlaps = (file: SetAsideFile, partition: number, { baseOffset }: BatchHeader): boolean =>
  file.partition === partition && file.startOffset <= baseOffset && baseOffset < file.endOffset;

/** Returns the base offsets of the aborted batches, and those of each transaction whose marker the file lacks. */
async function transactionsIn(api: HttpApi, file: Copies) {
  const aborted: number[] = [];
  const open = new Map<BatchHeader["producerId"], number[]>();
  const interrupted: number[][] = [];
  let isDamaged = false;
  let recordCount = 0;
  for await (const batch of batchesOf(api, file)) {
    if (batch === "damaged") {
      // The damaged bytes may have been a marker, so the next marker can belong to a later transaction.
      interrupted.push(...open.values());
      open.clear();
      isDamaged = true;
      continue;
    }
    const { header, bytes } = batch;
    if (!isControl(header)) recordCount += header.recordCount;
    if (!isTransactional(header)) continue;
    const offsets = open.get(header.producerId) ?? [];
    if (!isControl(header)) {
      offsets.push(header.baseOffset);
      open.set(header.producerId, offsets);
      continue;
    }
    if (readEndTransactionMarker(bytes, 0)?.type === "abort") { for (const offset of offsets) aborted.push(offset); }
    open.delete(header.producerId);
  }
  return { aborted, open: [...interrupted, ...open.values()], isDamaged: isDamaged || recordCount < file.recordCount };
}

async function* batchesOf(api: HttpApi, file: Copies): AsyncIterable<{ header: BatchHeader; bytes: Uint8Array } | "damaged"> {
  for (let position = 0;;) {
    const page = await pageAt(api, file, position);
    if (page.isDamaged) yield "damaged";
    else if (page.batches === "") return;
    const all = Uint8Array.fromBase64(page.batches);
    const batches: Uint8Array[] = [];
    forEachBatch(all, (at, size) => batches.push(all.subarray(at, at + size)));
    for (const bytes of batches) yield { header: readBatchHeader(bytes), bytes };
    position = page.nextPosition;
  }
}

/** Reads from the first copy that is intact at this position. Without one, returns the damaged page that skips the fewest bytes. */
async function pageAt(api: HttpApi, { topic, id, nodes }: Copies, position: number): Promise<Responses.SetAsideBatches> {
  const pages = [];
  for (const node of nodes) {
    const page = await api.json<Responses.SetAsideBatches>(`/v1/set-aside/${topic}/${id}?node=${node}&position=${position}`, "batches");
    if (page.batches !== "") return page;
    pages.push(page);
  }
  return pages.filter(({ isDamaged }) => isDamaged).sort((a, b) => a.nextPosition - b.nextPosition)[0] ?? pages[0]!;
}
