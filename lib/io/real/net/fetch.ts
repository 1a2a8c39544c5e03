/** Sends small HTTP requests, for example to an identity provider. */
import { open } from "node:fs/promises";
import type { Deadline, Deadlines } from "../../deadline.ts";
import { DeadlineExceeded, IoFailed } from "../../errors.ts";
import { readWhole } from "../read_whole.ts";

const RESPONSE_BYTES_MAX = 1024 * 1024;

export async function fetchWhole(request: Request, deadline: Deadline, deadlines: Deadlines): Promise<Response> {
  const url = new URL(request.url);
  // The rest of the URL may contain secrets.
  const target = `${url.protocol}//${url.host}${url.pathname}`;
  const abort = new AbortController();
  try {
    return await deadlines.guard(deadline, target, url.protocol === "file:" ? readFile(url) : send(request, abort.signal));
  } catch (error) {
    abort.abort();
    if (error instanceof DeadlineExceeded) throw error;
    const { code, cause, message } = error as { code?: string; cause?: { code?: string }; message: string };
    throw new IoFailed("fetch", target, code ?? cause?.code ?? message, { cause: error });
  }
}

async function send(request: Request, signal: AbortSignal): Promise<Response> {
  // A redirect could pass the request's credentials to another server.
  const response = await fetch(request, { signal, redirect: "manual" });
  return response.body === null ? response : new Response(await readAll(response.body), response);
}

async function readFile(url: URL): Promise<Response> {
  return new Response(await readAll((await open(url)).createReadStream()));
}

function readAll(stream: AsyncIterable<Uint8Array>): Promise<Uint8Array<ArrayBuffer>> {
  return readWhole(stream, RESPONSE_BYTES_MAX, () => new Error(`the response has more than ${RESPONSE_BYTES_MAX} bytes`));
}
