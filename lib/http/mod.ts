/**
 * Entry point of `http`: the parts of an HTTP server that are the same for all routes. A node loads only these exports at its start.
 * `callers/mod.ts` identifies callers, and `api/mod.ts` declares operations of `/v1`. Source: docs/decisions/99_features.md.
 */
export * from "./forwarding.ts";
export * from "./memory_use.ts";
export * from "./problem.ts";
export * from "./request_body.ts";
export * from "./requests_in_progress.ts";
