/** Calls the public HTTP API of the node that has served the page. */
import { signal } from "@preact/signals";
import { isInteger, isSafeNumber, parse } from "lossless-json";
import type * as Responses from "../../lib/admin/v1/responses.ts";
import { encodePath, type Query, queryText } from "./router.ts";

export type { Responses };

const TIMEOUT_MS = 40_000;
const PAGE_ROWS = 1_000;
const PAGES_MAX = 200;
/** Keeps the path prefix of a proxy. */
const BASE = `${location.origin}${location.pathname.replace(/\/?$/, "/")}v1/`;

/** A 64-bit integer. Values beyond 2^53 are strings of digits. */
export type Int64 = number | string;

/** The segments of a path below `/v1`, not encoded: `["topics", name]`. */
export type ApiPath = readonly (string | number)[];

export interface ApiOptions {
  readonly query?: Query;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal | undefined;
}

export type Method = "GET" | "POST" | "PUT" | "PATCH" | "DELETE";

/** A problem response (RFC 9457). The status is 0 if the node did not respond. */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    detail: string,
    readonly kafkaError?: string,
    readonly type?: string,
    readonly errors?: Responses.ProblemBody["errors"],
  ) {
    super(detail);
  }
}

/** The user has not accepted the loss of data, so the request has changed nothing. */
export class LossDeclined extends Error {
  constructor() {
    super("Cancelled, because data would be lost");
  }
}

interface LossQuestion {
  /** The node's description of each loss. */
  readonly losses: readonly string[];
  readonly answer: (isAccepted: boolean) => void;
}

/** The question that `LossDialog` shows. */
export const lossQuestion = signal<LossQuestion | null>(null);
/** Whether the node has responded to the latest request. */
export const isReachable = signal(true);
/** Whether a response had status 401 since the last check of the session. */
export const isLoginRejected = signal(false);

export const apiUrl = (path: ApiPath, query: Query = {}): string => BASE + encodePath(path) + queryText(query);

/** Returns the body of a successful response. Asks the user first if the request would lose data. @throws {ApiError} @throws {LossDeclined} */
export async function api<T>(method: Method, path: ApiPath, options: ApiOptions = {}): Promise<T> {
  const [body] = await apiAll<T>([[method, path, options]]);
  return body!;
}

type ApiRequest = readonly [method: Method, path: ApiPath, options: ApiOptions];

/** Like `api` for several requests, one after the other. Asks only once, and then repeats those that would lose data. */
export async function apiAll<T>(requests: readonly ApiRequest[]): Promise<T[]> {
  const bodies: T[] = [];
  const losses = new Map<number, string>();
  for (const [at, request] of requests.entries()) {
    try {
      bodies[at] = await send<T>(...request);
    } catch (error) {
      if (!(error instanceof ApiError && error.type?.endsWith("#problem-confirmation-required"))) throw error;
      losses.set(at, error.message);
    }
  }
  if (losses.size > 0 && !await isAccepted([...losses.values()])) throw new LossDeclined();
  for (const [done, at] of [...losses.keys()].entries()) {
    const [method, path, options] = requests[at]!;
    bodies[at] = await send<T>(method, path, { ...options, query: { ...options.query, confirm: true } }).catch((error: Error) => {
      throw done === 0 ? error : new Error(`Stopped after ${done} of ${losses.size} changes. ${error.message}`);
    });
  }
  return bodies;
}

function isAccepted(losses: readonly string[]): Promise<boolean> {
  lossQuestion.peek()?.answer(false);
  return new Promise((resolve) => {
    const answer = (isAccepted: boolean) => {
      lossQuestion.value = null;
      resolve(isAccepted);
    };
    lossQuestion.value = { losses, answer };
  });
}

async function send<T>(method: Method, path: ApiPath, options: ApiOptions): Promise<T> {
  const signal = AbortSignal.any([AbortSignal.timeout(TIMEOUT_MS), ...options.signal ? [options.signal] : []]);
  const text = await (await apiResponse(method, path, { ...options, signal })).text();
  // The exact parser is slow, and only long numbers need it.
  return (/[:,[]-?\d{16}/.test(text) ? parse(text, null, exactNumber) : JSON.parse(text)) as T;
}

const exactNumber = (digits: string): Int64 => isInteger(digits) && !isSafeNumber(digits) ? digits : Number(digits);

/** Returns the rows of all pages of a list. @param rowsOf returns the rows of one page. */
export const apiList = async <Page, Row>(path: ApiPath, rowsOf: (page: Page) => readonly Row[], options: ApiOptions = {}): Promise<Row[]> =>
  (await apiPages<Page>(path, options)).flatMap(rowsOf);

/** Returns all pages of a list. */
export async function apiPages<Page>(path: ApiPath, { query, signal }: ApiOptions = {}): Promise<Page[]> {
  const pages: Page[] = [];
  let cursor: string | null = null;
  while (pages.length < PAGES_MAX) {
    const page: Page & { nextCursor: string | null } = await api("GET", path, { query: { limit: PAGE_ROWS, ...query, cursor }, signal });
    pages.push(page);
    cursor = page.nextCursor;
    if (cursor === null) return pages;
  }
  throw new Error("Cannot show such a long list: use the command line");
}

/** Returns a successful response whose body is not yet read, for streams. Only `signal` limits the time. @throws {ApiError} */
export async function apiResponse(method: Method, path: ApiPath, { query, body, signal, ...options }: ApiOptions = {}): Promise<Response> {
  const dots = path.find((segment) => segment === "." || segment === "..");
  if (dots !== undefined) throw new ApiError(400, `Cannot use the name "${dots}", because a URL cannot contain it: use the command line`);
  // With the first header, the node does not make the browser open its own login dialog.
  const headers = { "x-requested-with": "console", ...options.headers, ...body !== undefined && { "content-type": "application/json" } };
  let response: Response;
  try {
    response = await fetch(apiUrl(path, query), {
      method,
      headers,
      body: body === undefined ? null : JSON.stringify(body),
      signal: signal ?? null,
    });
  } catch (error) {
    if ((error as Error).name === "AbortError") throw error;
    throw unreachable(method, "The node does not respond");
  }
  const isProblem = response.headers.get("content-type") === "application/problem+json";
  if (response.status >= 502 && !isProblem) throw unreachable(method, `A proxy responds with status ${response.status}`);
  isReachable.value = true;
  if (response.ok) return response;
  if (response.status === 401) isLoginRejected.value = true;
  if (!isProblem) throw new ApiError(response.status, `Unexpected status ${response.status}: check the proxy in front of the node`);
  const { detail, kafkaError, type, errors } = await response.json() as Responses.ProblemBody;
  throw new ApiError(response.status, detail, kafkaError, type, errors);
}

function unreachable(method: Method, cause: string): ApiError {
  isReachable.value = false;
  return new ApiError(0, `${cause}: check that the node runs${method === "GET" ? "" : ". The change may or may not have been made"}`);
}
