/** Finds out who sends a request, and refuses callers and web pages that have no access. */
export * from "./denial.ts";
export * from "./guard.ts";
export * from "./identity.ts";
export * from "./session_cookie.ts";
