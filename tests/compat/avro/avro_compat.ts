/** Compares the Avro format with Apache Avro's Java library: canonical text, compatibility and the binary encoding. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import fc from "fast-check";
import { join } from "node:path";
import { parseAvro } from "../../../lib/formats/avro/mod.ts";
import { InvalidSchema } from "../../../lib/formats/format.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { compileJava, javaAvro } from "../../support/processes/install.ts";
import { mustRun } from "../../support/processes/process.ts";
import { generateSchema } from "./schemas.ts";
import { JAVA } from "../../support/processes/java.ts";

const folder = ownFolder("barnabas-avro-");
let classPath: string;
beforeAll(async () => {
  classPath = await compileJava(join(import.meta.dir, "Verdicts.java"), folder, await javaAvro());
}, 600_000);
afterAll(() => removeFolder(folder));

async function askJava(lines: readonly (readonly unknown[])[]): Promise<string[]> {
  const stdin = lines.map((line) => line.join("\t")).join("\n");
  const { stdout } = await mustRun([...JAVA, "-cp", classPath, "Verdicts"], { stdin });
  return stdout.split("\n");
}

const parse = (text: string) => parseAvro({ type: "AVRO", text, references: new Map() });
const randomLists = (seed: number, numRuns: number) =>
  fc.sample(fc.array(fc.nat(), { minLength: 61, maxLength: 61 }), { seed, numRuns, unbiased: true });
const withField = (rest: string) => `{"type":"record","name":"R","namespace":"n","fields":[{"name":"f",${rest}}]}`;
const decimal = (precision: number, scale: number) => JSON.stringify({ type: "bytes", logicalType: "decimal", precision, scale });

const TYPES = [
  ...["null", "boolean", "int", "long", "double", "bytes", "string", "Unknown"].map((name) => `"${name}"`),
  '["null","string"]',
  '["null","R"]',
  '["int","int"]',
  '["int",["long"]]',
  '{"type":{"type":"int"}}',
  '{"type":"array","items":"int","default":[]}',
  '{"type":"map","values":"int"}',
  '{"type":"enum","name":"E","symbols":["A"]}',
  '{"type":"enum","name":"E","symbols":["A"],"default":"B"}',
  '{"type":"enum","name":"E","symbols":["A-B"]}',
  '{"type":"fixed","name":"F","namespace":"","size":1}',
  '{"type":"fixed","name":"F","namespace":null,"doc":null,"size":1}',
  '{"type":"error","name":"S","fields":[{"name":"a","type":"int"}]}',
  '{"type":"string", /* comment */ "avro.java.string":"String","url":"a://b"}',
  decimal(4, 2),
  decimal(1, 2),
];
const DEFAULTS = 'null true 1 1.0 1.50 1e7 -0.0 9223372036854775807 9223372036854775808 "A" "1.5" "NaN" [] [1] {} {"a":1,"b":2}'.split(" ");

function canonical(text: string): string {
  try {
    const schema = parse(text);
    return schema.defects().length > 0 ? "invalid" : schema.canonical;
  } catch (error) {
    if (error instanceof InvalidSchema) return "invalid";
    throw error;
  }
}

test("parseAvro() accepts and prints schemas as Java does", async () => {
  const texts = [
    ...TYPES.map((type) => withField(`"type":${type}`)),
    // An object as the default of the recursive type overflows Java's stack.
    ...TYPES.filter((type) => !type.includes('"R"')).flatMap((type) =>
      DEFAULTS.map((value) => withField(`"default":${value},"type":${type}`))
    ),
    ...randomLists(1, 1000).map((numbers) => generateSchema(numbers, true)),
  ];
  const answers = await askJava(texts.map((text) => ["print", text]));
  const results = texts.map((text, index) => ({ text, own: canonical(text), java: answers[index] }));
  expect(results.filter(({ own, java }) => own !== java || canonical(own) !== own).slice(0, 20)).toEqual([]);
}, 120_000);

test("problemsReading() agrees with SchemaCompatibility", async () => {
  const pairs = randomLists(2, 4000).map((numbers) => {
    const changed = numbers.map((number) => number % 13 === 0 ? number >> 8 : number);
    return [generateSchema(numbers, true), generateSchema(changed, true)] as const;
  }).filter(([a, b]) => a !== b);
  pairs.push([decimal(4, 2), decimal(5, 2)], [decimal(4, 2), decimal(4, 1)], [decimal(4, 2), '"bytes"']);
  const answers = await askJava(pairs.flatMap(([a, b]) => [["compare", a, b], ["compare", b, a]]));
  const results = pairs.flatMap((pair) => {
    const [a, b] = [parse(pair[0]), parse(pair[1])];
    return [[a, b], [b, a]] as const;
  }).map(([reader, writer], index) => {
    const rules = reader.problemsReading(writer, { reader: "reader", writer: "writer" }).map(({ rule }) => rule);
    return { reader: reader.canonical, writer: writer.canonical, rules, java: answers[index] };
  });
  expect(results.filter(({ rules, java }) => java !== (rules.length > 0 ? "INCOMPATIBLE" : "COMPATIBLE")).slice(0, 5)).toEqual([]);
  expect(new Set(results.flatMap(({ rules }) => rules)).size).toBe(6);
  for (const verdict of ["COMPATIBLE", "INCOMPATIBLE"]) expect(answers.filter((answer) => answer === verdict).length).toBeGreaterThan(1500);
}, 120_000);

test("decode() and encode() reproduce the records that Java writes", async () => {
  const texts = randomLists(3, 500).map((numbers) => generateSchema(numbers, false));
  const answers = await askJava(texts.map((text, seed) => ["write", text, seed]));
  for (const [index, text] of texts.entries()) {
    const schema = parse(text);
    expect(Buffer.from(schema.encode(schema.decode(Buffer.from(answers[index]!, "hex")))).toString("hex"), text).toBe(answers[index]!);
  }
}, 120_000);
