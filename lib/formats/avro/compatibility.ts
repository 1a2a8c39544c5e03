/** Checks whether one Avro schema can read the records of another. Source: "Schema Resolution" in the specification. Rules have Java's names. */

import { type Incompatibility, InvalidSchema, type SchemaNames } from "../format.ts";
import {
  type AvroType,
  CHARACTERS_PER_STEP,
  describe,
  type EnumType,
  type RecordType,
  rootPath,
  show,
  type UnionType,
  Walk,
} from "./types.ts";

const PROBLEMS_MAX = 20;
/** Other kinds that a reader can read. */
const PROMOTIONS: Partial<Record<AvroType["kind"], readonly string[]>> = {
  long: ["int"],
  float: ["int", "long"],
  double: ["int", "long", "float"],
  bytes: ["string"],
  string: ["bytes"],
};

export function problemsReading(reader: AvroType, writer: AvroType, names: SchemaNames): readonly Incompatibility[] {
  const comparison = new Comparison(names);
  comparison.compare(rootPath(reader), reader, writer);
  return comparison.problems;
}

class Comparison {
  readonly problems: Incompatibility[] = [];
  readonly #walk = new Walk(InvalidSchema, "the schemas are too complex to compare: use fewer types in unions, and distinct names");
  readonly #reader: string;
  readonly #writer: string;
  /** Pairs of named types that are compared already, or are being compared. */
  #visited = new Set<string>();

  constructor(names: SchemaNames) {
    this.#reader = names.reader;
    this.#writer = names.writer;
  }

  compare(part: string, reader: AvroType, writer: AvroType): void {
    this.#walk.into(part, () => {
      for (const branch of writer.kind === "union" ? writer.branches : [writer]) {
        if (this.problems.length >= PROBLEMS_MAX) return;
        if (reader.kind === "union") this.#union(reader, branch);
        else if (this.#matches(reader, branch)) this.#contents(reader, branch);
        else if (reader.kind === branch.kind) {
          const advice = `keep the name, or list "${branch.name}" in the "aliases" of ${reader.name}`;
          this.#differs("NAME_MISMATCH", describe(reader), describe(branch), advice);
        } else this.#differs("TYPE_MISMATCH", describe(reader), describe(branch), "keep the type, or add a new field with a default");
      }
    });
  }

  /** Compares only kinds and names. */
  #matches(reader: AvroType, writer: AvroType): boolean {
    this.#walk.spend((1 + writer.name.length / CHARACTERS_PER_STEP) / 8);
    if (reader.kind !== writer.kind) return PROMOTIONS[reader.kind]?.includes(writer.kind) ?? false;
    return !("aliases" in reader && "aliases" in writer) || reader.shortName === writer.shortName || reader.aliases.has(writer.name);
  }

  #contents(reader: AvroType, writer: AvroType): void {
    if ("items" in reader && "items" in writer) return this.compare("", reader.items, writer.items);
    if (!("aliases" in reader)) return;
    const pair = JSON.stringify([reader.name, writer.name]);
    this.#spendOn(pair);
    if (this.#visited.has(pair)) return;
    this.#visited.add(pair);
    if (reader.kind === "record" && writer.kind === "record") this.#record(reader, writer);
    if (reader.kind === "enum" && writer.kind === "enum") this.#enum(reader, writer);
    if (reader.kind === "fixed" && writer.kind === "fixed" && reader.size !== writer.size) {
      this.#differs("FIXED_SIZE_MISMATCH", `${reader.size} bytes`, `${writer.size} bytes`, `keep the size of ${reader.name}`);
    }
  }

  #union(reader: UnionType, writer: AvroType): void {
    const candidates = reader.branches.filter((branch) => this.#matches(branch, writer));
    const best = candidates.find((branch) => branch.name === writer.name) ?? candidates[0];
    if (!best) {
      return this.#differs("MISSING_UNION_BRANCH", describe(reader), describe(writer), `keep ${writer.name} in both or in neither`);
    }
    if (candidates.length > 1 && "aliases" in writer && [best, ...candidates].some((branch) => this.#attempt(branch, writer))) return;
    this.#contents(best, writer);
  }

  /** Returns whether two types are compatible. A failed attempt leaves no problems and no visited pairs behind. */
  #attempt(reader: AvroType, writer: AvroType): boolean {
    const problems = this.problems.length;
    const visited = this.#visited.size;
    this.#contents(reader, writer);
    if (this.problems.length === problems) return true;
    this.problems.length = problems;
    this.#walk.spend(this.#visited.size);
    this.#visited = new Set([...this.#visited].slice(0, visited));
    return false;
  }

  #record(reader: RecordType, writer: RecordType): void {
    for (const field of reader.fields.values()) {
      const names = [field.name, ...field.aliases.filter((alias) => alias !== field.name)];
      for (const name of names) this.#spendOn(name);
      const [source, other] = names.filter((name) => writer.fields.has(name));
      const report = (rule: string, message: string) => this.#walk.into(field.name, () => this.#report(rule, message));
      if (other !== undefined) {
        report(
          "AMBIGUOUS_FIELD_ALIAS",
          `the field of ${this.#reader} matches "${source}" and "${other}" of ${this.#writer}: remove an alias`,
        );
      } else if (source !== undefined) this.compare(field.name, field.type, writer.fields.get(source)!.type);
      else if (field.default === undefined) {
        const problem = `the field "${field.name}" has no default in ${this.#reader} and is missing in ${this.#writer}`;
        report("READER_FIELD_MISSING_DEFAULT_VALUE", `${problem}: give a field a default when you add it, and before you remove it`);
      }
    }
  }

  #enum(reader: EnumType, writer: EnumType): void {
    if (reader.default !== undefined && reader.symbols.has(reader.default)) return;
    for (const name of writer.names) this.#spendOn(name);
    const missing = writer.names.filter((name) => !reader.symbols.has(name));
    if (missing.length === 0) return;
    const problem = `${this.#writer} can write the symbols ${show(missing)}, which ${describe(reader)} lacks in ${this.#reader}`;
    this.#report("MISSING_ENUM_SYMBOLS", `${problem}: keep the same symbols, or give the enum a default first`);
  }

  #spendOn(name: string): void {
    this.#walk.spend(2 + name.length / CHARACTERS_PER_STEP);
  }

  #differs(rule: string, expected: string, written: string, advice: string): void {
    this.#report(rule, `${this.#reader} expects ${expected}, but ${this.#writer} can write ${written}: ${advice}`);
  }

  #report(rule: string, message: string): void {
    if (this.problems.length >= PROBLEMS_MAX) return;
    // A deep path takes long to build, and attempts can discard many problems.
    this.#walk.spend(200);
    this.problems.push({ rule, path: this.#walk.path, message });
  }
}
