/** Limits the work of one call, and turns exceptions of the library into errors for the user. */

import { InvalidPayload, InvalidSchema } from "../format.ts";

/** A step takes less than 0.1 microseconds. */
const STEPS_MAX = 1_000_000;

/** Counts steps. Throws at the limit. */
export type Spend = (steps: number) => void;

function budget(refusal: () => Error): Spend {
  let left = STEPS_MAX;
  return (steps) => {
    if ((left -= steps) < 0) throw refusal();
  };
}

export function schemaBudget(): Spend {
  return budget(() => new InvalidSchema("the schema and its imports are too large: remove types, fields or options"));
}

export function recordBudget(): Spend {
  return budget(() => new InvalidPayload("the record is too large to convert: use a Protobuf serializer, or smaller records"));
}

/** Runs an action of the library, which reports bad input with plain errors. */
export function explained<T>(Failure: new (message: string, options: ErrorOptions) => Error, context: string, action: () => T): T {
  try {
    return action();
  } catch (cause) {
    if (cause instanceof Failure) throw cause;
    throw new Failure(`${context}: ${(cause as Error).message.slice(0, 300)}`, { cause });
  }
}
