import { expect, test } from "bun:test";
import { InvalidSchema } from "../../../lib/formats/format.ts";
import { JSON_DEPTH_MAX, parseJson, printJson, withSortedKeys } from "../../../lib/formats/json_text.ts";

test.each([
  "[9007199254740993,1.0,-0,1e999,0.1,7]",
  '{"__proto__":{"a":1},"isLosslessNumber":true,"toJSON":1}',
  `"\\"${"[".repeat(300)}"`,
  "[".repeat(JSON_DEPTH_MAX) + "]".repeat(JSON_DEPTH_MAX),
])("printJson() reverses parseJson(): case %#", (text) => {
  expect(printJson(withSortedKeys(parseJson(text, InvalidSchema)))).toBe(text);
});

test.each(["", "{", "1 2", "[".repeat(100_000)])("parseJson() refuses malformed or deep text: case %#", (text) => {
  expect(() => parseJson(text, InvalidSchema)).toThrow(InvalidSchema);
});
