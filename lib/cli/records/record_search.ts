/** Applies the filter of `barnabas search`, and reports the records that it could not examine. They might have matched. */
import type { IncomingRecord } from "../../client/mod.ts";
import type { RecordFilter } from "../../protocol/mod.ts";
import { CommandFailed } from "../framework/exit.ts";
import type { Output } from "../framework/output.ts";
import { counted } from "../framework/values.ts";
import { hasSchemaId } from "./decoding.ts";

export class RecordSearch {
  readonly #out: Output;
  readonly #filter: RecordFilter;
  readonly #isDecoded: boolean;
  #hasMatch = false;
  #hasSeenSchema = false;
  /** Records in which a field search has found no JSON. */
  readonly #unreadable = { withSchema: 0, other: 0 };

  /** @param isDecoded whether records with a schema arrive as JSON. */
  constructor(out: Output, filter: RecordFilter, isDecoded: boolean) {
    this.#out = out;
    this.#filter = filter;
    this.#isDecoded = isDecoded;
  }

  matches(record: IncomingRecord): boolean {
    const isEncoded = !this.#isDecoded && hasSchemaId(record);
    if (isEncoded && !this.#hasSeenSchema) {
      this.#hasSeenSchema = true;
      this.#out.note("These records seem to have a schema, so the search sees only their bytes. Add --decode to search them as JSON");
    }
    const isMatch = this.#filter.matches(record, () => {
      if (isEncoded) this.#unreadable.withSchema++;
      else if (this.#unreadable.other++ === 0) {
        this.#out.note(`The record at ${record.partition}:${record.offset} is not JSON. A field search leaves out such records`);
      }
    });
    this.#hasMatch ||= isMatch;
    return isMatch;
  }

  /** @throws {CommandFailed} if matches are probably missing. */
  checkComplete(): void {
    const { withSchema, other } = this.#unreadable;
    const orSkip = "or add --skip-errors to ignore them";
    if (withSchema > 0) throw new CommandFailed(`Cannot search ${counted(withSchema, "record")} with a schema: add --decode, ${orSkip}`);
    if (other > 0 && !this.#hasMatch) {
      throw new CommandFailed(`Found no match, but cannot search ${counted(other, "record")} without JSON: search for a text, ${orSkip}`);
    }
  }
}
