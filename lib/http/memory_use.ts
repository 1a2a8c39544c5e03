/** Estimates the memory of HTTP requests. */

/** JSON is in memory as bytes, as text with up to two bytes for each character, and as parsed strings. */
export const JSON_COPIES = 4;
/** Memory of a parsed value or field. 1 MB of empty objects needs 25 MB, and validation makes a copy. */
const VALUE_BYTES = 64;
const [COMMA, COLON, BRACKET, BRACE] = new TextEncoder().encode(",:[{");

/** Returns the memory that JSON needs once it is parsed. Strings count in the same way, because a schema is JSON in a string. */
export function parsedBytesOf(json: Uint8Array): number {
  let values = 0;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at];
    if (byte === COMMA || byte === COLON || byte === BRACKET || byte === BRACE) values++;
  }
  return JSON_COPIES * json.length + VALUE_BYTES * values;
}
