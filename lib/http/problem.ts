/**
 * Creates HTTP error responses in the "problem details" format (RFC 9457). The `detail` field tells the user how to fix the error.
 * Kafka errors are mapped separately, in `v1/status.ts`.
 */

export interface Problem {
  /** Link to the description of this kind of problem. */
  readonly type: string;
  readonly title: string;
  readonly status: number;
  readonly detail: string;
  /** Kafka's name of the error, if there is one. */
  readonly kafkaError?: string;
  /** The invalid parameters and fields. */
  readonly errors?: readonly FieldError[];
}

export interface FieldError {
  readonly in: "path" | "query" | "header" | "body";
  /** Name of a parameter, or a JSON pointer into the body such as `/topics/0/name`. Empty for the whole body. */
  readonly path: string;
  /** Description of the accepted values. */
  readonly accepted: string;
  /** The rejected value, shortened. Absent if it was missing. */
  readonly got?: string;
  /** The wrong part of a filter, in UTF-16 code units. `end` is exclusive. */
  readonly span?: { readonly start: number; readonly end: number };
}

interface Sort {
  readonly status: number;
  readonly title: string;
  /** Explanation of the problem on the documentation page. */
  readonly meaning: string;
}

/** Problem types that have no matching Kafka error. Problem types for Kafka errors are in `v1/status.ts`. */
export const HTTP_PROBLEMS = {
  "invalid-request": {
    status: 400,
    title: "Invalid request",
    meaning: "The request is invalid; `errors` lists the first problems",
  },
  "invalid-json": { status: 400, title: "Invalid JSON", meaning: "The body is not valid JSON" },
  "login-required": { status: 401, title: "Login required", meaning: "The request has no credentials, or wrong ones" },
  "sign-on-failed": { status: 400, title: "Sign-on failed", meaning: "Single sign-on is off, or the provider has not confirmed the user" },
  "not-authorized": { status: 403, title: "Not authorized", meaning: "The ACLs do not allow the request" },
  "host-not-allowed": {
    status: 403,
    title: "Host not allowed",
    meaning: "The `Host` header names an unknown host. This protects against DNS rebinding",
  },
  "origin-not-allowed": { status: 403, title: "Origin not allowed", meaning: "Web pages of other origins must not change anything" },
  "read-only": { status: 403, title: "Read-only", meaning: "The setting `admin.read.only` forbids changes over HTTP" },
  "not-found": { status: 404, title: "Not found", meaning: "The path, or the object that it names, does not exist" },
  "method-not-allowed": {
    status: 405,
    title: "Method not allowed",
    meaning: "The path does not support this method; `Allow` lists the supported ones",
  },
  "slow-body": { status: 408, title: "Slow body", meaning: "The body has not arrived in time, and the request was not executed" },
  "confirmation-required": {
    status: 409,
    title: "Confirmation required: repeat the request with confirm=true",
    meaning: "The request would lose the data that `detail` names, and has changed nothing",
  },
  "schema-incompatible": { status: 409, title: "Incompatible schema", meaning: "The schema breaks the compatibility level of its subject" },
  "key-in-use": { status: 409, title: "Idempotency key in use", meaning: "The first request with this key is still in progress" },
  "body-too-large": { status: 413, title: "Body too large", meaning: "The body is larger than 1 MiB" },
  "unsupported-media-type": { status: 415, title: "Unsupported media type", meaning: "Bodies must be application/json in UTF-8" },
  "key-reused": { status: 422, title: "Idempotency key reused", meaning: "The key was used with a different request before" },
  "internal-error": {
    status: 500,
    title: "Internal error",
    meaning: "Unexpected error; the log of the node has the details",
  },
  "login-unavailable": {
    status: 503,
    title: "Login unavailable",
    meaning: "Too many logins wait, or the keys of tokens are not available",
  },
  "busy": { status: 503, title: "Busy", meaning: "The request has waited for memory until its timeout, and was not executed" },
  "too-many-streams": {
    status: 503,
    title: "Too many streams",
    meaning: "The node sends as many event streams as it allows, in total or to this caller",
  },
  "too-many-polls": {
    status: 503,
    title: "Too many polls",
    meaning: "As many requests wait for records as the node allows, in total or of this caller",
  },
  "starting": { status: 503, title: "Starting", meaning: "The node is recovering its data; `/readyz` shows when it is ready" },
  "stopping": { status: 503, title: "Stopping", meaning: "The node is stopping and has not executed the request" },
  "timed-out": { status: 504, title: "Timed out", meaning: "The request exceeded `timeoutMs`: its outcome is unknown" },
} as const satisfies Readonly<Record<string, Sort>>;

export type HttpProblem = keyof typeof HTTP_PROBLEMS;

/** Returns the link to the description of a problem. */
export const problemType = (name: string): string => `/v1/docs#problem-${name}`;

export interface ProblemExtras {
  readonly headers?: Readonly<Record<string, string>>;
  readonly errors?: readonly FieldError[];
}

export function problemOf(name: HttpProblem, detail: string): Problem {
  const { title, status } = HTTP_PROBLEMS[name];
  return { type: problemType(name), title, status, detail };
}

export function problem(name: HttpProblem, detail: string, { headers = {}, errors }: ProblemExtras = {}): Response {
  return problemReply({ ...problemOf(name, detail), ...(errors && { errors }) }, headers);
}

export function problemReply(body: Problem, headers: Readonly<Record<string, string>> = {}): Response {
  return new Response(JSON.stringify(body) + "\n", {
    status: body.status,
    headers: { ...headers, "content-type": "application/problem+json", "cache-control": "no-store" },
  });
}
