/** Responses with server-sent events (HTML Standard, section 9.2). Limits their number, and ends them when the node stops. */
import type { Io, Timer } from "../../io/mod.ts";
import { loginRequired } from "../callers/denial.ts";
import { clientOf } from "../../broker/mod.ts";
import { problem } from "../problem.ts";
import type { RequestEnv } from "../requests_in_progress.ts";

export const STREAMS_MAX = 32;
/** Time after which a client that does not read loses its stream. */
const STALL_MS = 30_000;
/** Minimum time between two checks of the credentials, which can be expensive. */
const LOGIN_CHECK_MS = 2_000;

const HEADERS = {
  "content-type": "text/event-stream",
  // These two ask proxies not to compress or buffer the events.
  "cache-control": "no-store, no-transform",
  "x-accel-buffering": "no",
};

export interface EventSource {
  /** Waits for the next event. Called only when the client has room for it. An exception ends the stream with the event `problem`. */
  next(): Promise<{ readonly id: string; readonly data: unknown }>;
}

export class EventStreams {
  readonly #io: Pick<Io, "clock" | "timers">;
  readonly #errorResponse: (error: Error) => Response;
  /** The function that ends each open stream, and its client. */
  readonly #open = new Map<() => void, string>();
  readonly #endAll = () => this.#open.forEach((_client, end) => end());

  constructor(io: Pick<Io, "clock" | "timers">, errorResponse: (error: Error) => Response) {
    this.#io = io;
    this.#errorResponse = errorResponse;
  }

  open(source: EventSource, { caller, stopping, isStillLoggedIn }: RequestEnv): Response {
    const client = clientOf(caller);
    const own = this.#open.values().filter((other) => other === client).toArray().length;
    // The first client can get half of the streams, the second one half of the rest, and so on.
    if (own >= STREAMS_MAX - this.#open.size) {
      const detail = `This node already sends ${this.#open.size} event streams, ${own} of them to you: close one, or ask another node`;
      return problem("too-many-streams", detail);
    }
    let controller: ReadableStreamDefaultController<Uint8Array>;
    let stall: Timer;
    const isOpen = () => this.#open.has(end);
    const release = () => {
      this.#open.delete(end);
      stall.cancel();
    };
    const end = () => {
      if (isOpen()) controller.close();
      release();
    };
    const send = (text: string) => {
      if (!isOpen()) return;
      stall = this.#io.timers.after(STALL_MS, end, false);
      controller.enqueue(new TextEncoder().encode(text));
    };
    const fail = async (response: Response) => {
      send(`event: problem\ndata: ${(await response.text()).trim()}\n\n`);
      end();
    };
    let checkedAt = -Infinity;
    const pull = async () => {
      stall.cancel();
      try {
        const { id, data } = await source.next();
        if (isOpen() && isStillLoggedIn !== undefined && this.#io.clock.mono() - checkedAt >= LOGIN_CHECK_MS) {
          checkedAt = this.#io.clock.mono();
          if (!await isStillLoggedIn()) return await fail(loginRequired("The login has ended: log in again"));
        }
        send(`id: ${id}\ndata: ${JSON.stringify(data)}\n\n`);
      } catch (error) {
        await fail(this.#errorResponse(error as Error));
      }
    };
    const body = new ReadableStream<Uint8Array>({ start: (given) => void (controller = given), pull, cancel: release }, {
      highWaterMark: 0,
    });
    this.#open.set(end, client);
    send("retry: 1000\n\n");
    // The signal ignores a listener that it already has.
    stopping?.addEventListener("abort", this.#endAll);
    if (stopping?.aborted) end();
    return new Response(body, { headers: HEADERS });
  }
}
