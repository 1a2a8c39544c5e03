/** The errors of the bucket. */
import { DeadlineExceeded, type Io, stopIfBroken } from "../io/mod.ts";
import { RecordsUnavailable } from "../storage/mod.ts";
import type { Refusal } from "../state/mod.ts";

/** The bucket cannot be used like this, and a retry does not help. The message says what to do. */
export class BucketUnusable extends Error {
  override readonly name = "BucketUnusable";
}

/** A step has failed, and may succeed later. */
export class StepFailed extends Error {
  override readonly name = "StepFailed";
}

/** Records have left the disks, and the bucket lacks them or has a damaged copy. It may have those from `nextOffset` on. */
export class RecordsLost extends RecordsUnavailable {
  constructor(message: string, readonly nextOffset: number, readonly pack: string | null) {
    super(message);
  }
}

export const LOST_ADVICE = 'Put the objects back from a backup of the bucket, or give the records up with "barnabas bucket confirm"';

/** The request of an operator is refused. */
export class Refused extends Error {
  override readonly name = "Refused";
  constructor(readonly refusal: Refusal) {
    super(refusal.message);
  }
}

export const SKIP_ADVICE = 'To restore all that is intact, set "bucket.restore.skip.damaged=true"';

export const REQUEST_OP = "bucket.request";

const isBucketTimeout = (error: unknown): error is DeadlineExceeded => error instanceof DeadlineExceeded && error.op === REQUEST_OP;

/** Returns the text of a failure that the caller reports and survives. A broken invariant stops the node. */
export function problemOf(io: Io, error: unknown): string {
  stopIfBroken(io, error);
  if (isBucketTimeout(error)) return `The bucket does not respond. Check its server and the network (${error.message})`;
  return error instanceof Error ? error.message : String(error);
}
