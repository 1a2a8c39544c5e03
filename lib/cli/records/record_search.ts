/** Applies the filter of `barnabas search`, and reports the records that it could not examine. They might have matched. */
import type { IncomingRecord } from "../../client/mod.ts";
import type { RecordFilter } from "../../search/filter/mod.ts";
import { CommandFailed } from "../framework/exit.ts";
import { type Output, visible } from "../framework/output.ts";
import { counted } from "../../base/mod.ts";
import { hasSchemaId } from "./decoding.ts";

export class RecordSearch {
  readonly #out: Output;
  readonly #filter: RecordFilter;
  readonly #isDecoded: boolean;
  #hasMatch = false;
  #hasSeenSchema = false;
  /** Numbers of records for which the filter could not decide. */
  readonly #unreadable = { withSchema: 0, other: 0, tooCostly: 0 };
  readonly #warned = new Set<string>();

  /** @param isDecoded whether records with a schema arrive as JSON. */
  constructor(out: Output, filter: RecordFilter, isDecoded: boolean) {
    this.#out = out;
    this.#filter = filter;
    this.#isDecoded = isDecoded;
  }

  /** Call this before the record is decoded. */
  acceptsKey({ key }: IncomingRecord): boolean {
    return this.#filter.acceptsKey(key);
  }

  matches(record: IncomingRecord): boolean {
    const isEncoded = !this.#isDecoded && hasSchemaId(record);
    if (isEncoded && !this.#hasSeenSchema) {
      this.#hasSeenSchema = true;
      this.#out.note("These records seem to have a schema, so the search sees only their bytes. Add --decode to search them as JSON");
    }
    const result = this.#filter.test(record);
    this.#hasMatch ||= result === true;
    if (typeof result === "boolean") return result;
    const place = `${record.partition}:${record.offset}`;
    if (result === "tooCostly") {
      if (this.#unreadable.tooCostly++ === 0) {
        this.#out.note(`The record at ${place} is too large for this filter, which leaves out such records`);
      }
    } else if (isEncoded) this.#unreadable.withSchema++;
    else if (this.#unreadable.other++ === 0) {
      this.#out.note(`The ${result.notJson} at ${place} is not JSON. The filter leaves out such records`);
    }
    return false;
  }

  /** Prints each warning about the filter once. */
  printWarnings(): void {
    for (const warning of this.#filter.warnings()) {
      if (!this.#warned.has(warning)) this.#out.note(visible(warning));
      this.#warned.add(warning);
    }
  }

  /** @throws {CommandFailed} if matches are probably missing. */
  checkComplete(): void {
    const { withSchema, other, tooCostly } = this.#unreadable;
    const orSkip = "or add --skip-errors to ignore them";
    if (withSchema > 0) throw new CommandFailed(`Cannot search ${counted(withSchema, "record")} with a schema: add --decode, ${orSkip}`);
    if (tooCostly > 0) throw new CommandFailed(`Cannot search ${counted(tooCostly, "large record")}: simplify the filter, ${orSkip}`);
    if (this.#filter.warnings().length > 0 && !this.#hasMatch) {
      throw new CommandFailed("Found no match, but a part of the filter has worked for no record: correct it, or add --skip-errors");
    }
    if (other > 0 && !this.#hasMatch) {
      throw new CommandFailed(`Found no match, but cannot search ${counted(other, "record")} without JSON: search for a text, ${orSkip}`);
    }
  }
}
