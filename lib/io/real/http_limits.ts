/** Limits and defaults that the HTTP servers of all runtimes share. */

export const IDLE_TIMEOUT_S = 60;
/** Maximum size of a request body. Larger ones get status 413 without being read. The admin API also enforces its own, lower limit. */
export const BODY_BYTES_MAX = 1536 * 1024;
/** Host in the URL of a request without a `Host` header. HTTP/1.0 allows this, and health checks of load balancers use it. */
export const DEFAULT_HOST = "localhost";
