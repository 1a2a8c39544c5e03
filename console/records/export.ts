/** The lines of exported files. */
import { base64Of, type Payload, type ShownRecord, textOf } from "./bytes.ts";

/** Returns `{ key: text }`, or `{ keyBase64: … }` for bytes that are not UTF-8. */
function fieldOf(name: string, payload: Payload | null): Record<string, string | null> {
  const text = payload && textOf(payload);
  return payload !== null && text === null ? { [`${name}Base64`]: base64Of(payload) } : { [name]: text };
}

const headersOf = ({ headers }: ShownRecord) => headers.map(({ key, value }) => ({ key, ...fieldOf("value", value) }));

/** Returns a line as `barnabas consume --json` prints it, and `barnabas produce` reads it. */
export function jsonLine(topic: string, record: ShownRecord): string {
  const { partition, offset, timestamp, key, value } = record;
  const fields = { topic, partition, offset, timestamp, ...fieldOf("key", key), ...fieldOf("value", value), headers: headersOf(record) };
  return JSON.stringify(fields) + "\n";
}

export const CSV_HEAD = "partition,offset,timestamp,key,value,headers\r\n";

export function csvLine(record: ShownRecord): string {
  const text = (payload: Payload | null) => payload && (payload.decoded?.json ?? textOf(payload) ?? `base64:${base64Of(payload)}`);
  // An apostrophe keeps a spreadsheet from running the text as a formula.
  const cells = [text(record.key), text(record.value), JSON.stringify(headersOf(record))]
    .map((cell) => cell === null ? "" : `"${cell.replace(/^(?=\s*[=+\-@]|[\t\r])/, "'").replaceAll('"', '""')}"`);
  return [record.partition, record.offset, record.timestamp, ...cells].join() + "\r\n";
}
