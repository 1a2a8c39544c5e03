/** The dialog that saves the listed records as a file. */
import { useEffect, useMemo, useState } from "preact/hooks";
import { FormDialog, plural, Select } from "../ui/mod.ts";
import type { ShownRecord } from "./bytes.ts";
import { CSV_HEAD, csvLine, jsonLine } from "./export.ts";
import { loadRecord } from "./reading.ts";

const FORMATS = [["jsonl", "JSON lines: exact bytes"], ["csv", "CSV: for spreadsheets"]] as const;

export function ExportDialog({ topic, records, onClose }: { topic: string; records: readonly ShownRecord[]; onClose: () => void }) {
  const [format, setFormat] = useState<"jsonl" | "csv">("jsonl");
  const closed = useMemo(() => new AbortController(), []);
  useEffect(() => () => closed.abort(), []);
  const isTruncated = ({ truncated, key, value }: ShownRecord) =>
    truncated || format === "csv" && (key?.decoded?.truncated || value?.decoded?.truncated);
  const save = async () => {
    const lines = format === "csv" ? [CSV_HEAD] : [];
    for (const listed of records) {
      const record = isTruncated(listed) ? await loadRecord(topic, listed.partition, listed.offset, closed.signal) : listed;
      if (isTruncated(record)) {
        throw new Error(`Offset ${record.offset} of partition ${record.partition} is larger than 1 MiB: use "barnabas search --json"`);
      }
      lines.push(format === "csv" ? csvLine(record) : jsonLine(topic, record));
    }
    const href = URL.createObjectURL(new Blob(lines));
    Object.assign(document.createElement("a"), { href, download: `${topic}.${format}` }).click();
    URL.revokeObjectURL(href);
  };
  return (
    <FormDialog title={`Export ${plural(records.length, "record")}`} action="Download" onSubmit={save} onClose={onClose}>
      <Select label="Format" options={FORMATS} value={format} onChange={setFormat} />
      <p class="hint">
        The file has the records in the list. To export all records or all matches, use <code>barnabas consume</code> or{" "}
        <code>barnabas search</code>.
      </p>
    </FormDialog>
  );
}
