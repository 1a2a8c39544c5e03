/**
 * Reads the body of a request within the node's memory budget. A large body first waits for memory to arrive in. Only a complete body
 * waits for the memory of its parsed values, so a slow sender cannot delay the small requests of others.
 */
import { type Call, clientOf } from "../broker/mod.ts";
import { DeadlineExceeded, type Io, type MemoryBudget, narrow, type Reservation } from "../io/mod.ts";
import { parsedBytesOf } from "./memory_use.ts";
import type { HttpProblem } from "./problem.ts";

/** Maximum size of a request body (HAZARDS S3). The HTTP server has its own, higher limit. */
export const BODY_BYTES_MAX = 1024 * 1024;
/** Up to this size, an arriving body is part of the memory of its connection. */
export const SMALL_BODY_BYTES_MAX = 16 * 1024;
/** Time for the rest of a large body, once it has its memory. */
export const ARRIVAL_MS = 10_000;

export interface BodyServices {
  readonly io: Pick<Io, "clock" | "deadlines">;
  readonly memory: MemoryBudget;
}

/** The request was not executed, because its body cannot be read. */
export class BodyRefused extends Error {
  override readonly name = "BodyRefused";

  constructor(readonly problem: HttpProblem, message: string) {
    super(message);
  }
}

const tooLarge = () => new BodyRefused("body-too-large", `The body is larger than ${BODY_BYTES_MAX} bytes: send several smaller requests`);
const busy = () => new BodyRefused("busy", "The node has no memory for this request: send fewer large requests at once");

/** Returns the size that a request announces. */
export const announcedBytesOf = ({ headers }: Request): number => Number(headers.get("content-length") ?? BODY_BYTES_MAX);

/** Reads the body, and counts its memory until `handle` ends. @throws {BodyRefused} */
export async function withBody<T>(
  services: BodyServices,
  request: Request,
  call: Call,
  handle: (body: Uint8Array) => Promise<T>,
): Promise<T> {
  if (request.body === null) return await handle(new Uint8Array());
  if (announcedBytesOf(request) > BODY_BYTES_MAX) throw tooLarge();
  const { body, arriving } = await receive(services, request, call);
  const parsed = await services.memory.httpBodies.take(clientOf(call.caller), parsedBytesOf(body), call.deadline);
  arriving?.release();
  if (parsed === null) throw busy();
  try {
    return await handle(body);
  } finally {
    parsed.release();
  }
}

async function receive({ io, memory }: BodyServices, request: Request, { caller, deadline }: Call) {
  const reader = request.body!.getReader();
  const bytesMax = announcedBytesOf(request);
  let buffer = new Uint8Array(Math.min(bytesMax, SMALL_BODY_BYTES_MAX));
  let arriving: Reservation | null = null;
  try {
    for (let length = 0;;) {
      const { done, value } = await io.deadlines.guard(deadline, "the body", reader.read().catch(unreadable));
      if (done) return { body: buffer.subarray(0, length), arriving };
      if (length + value.length > bytesMax) throw tooLarge();
      if (length + value.length > buffer.length) {
        arriving = await memory.arrivingBodies.take(clientOf(caller), bytesMax, deadline);
        if (arriving === null) throw busy();
        deadline = narrow(deadline, "admin.body", io.clock.mono(), ARRIVAL_MS);
        const start = buffer;
        (buffer = new Uint8Array(bytesMax)).set(start);
      }
      buffer.set(value, length);
      length += value.length;
    }
  } catch (error) {
    arriving?.release();
    throw error instanceof DeadlineExceeded ? new BodyRefused("slow-body", "The body has not arrived in time: send it again") : error;
  }
}

function unreadable(error: Error): never {
  throw new BodyRefused("invalid-request", `Cannot read the body: ${error.message}`);
}
