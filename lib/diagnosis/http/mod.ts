/** The operations of the diagnosis and of the history. Loaded with the first request to `/v1`. */
export * from "./diagnosis.ts";
export * from "./history.ts";
