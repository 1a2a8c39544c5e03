/** The names of the supported SASL mechanisms. */

/** The index of a mechanism is its code on the wire and on disk, minus 1. */
export const SCRAM_MECHANISMS = ["SCRAM-SHA-256", "SCRAM-SHA-512"] as const;
export type ScramMechanism = (typeof SCRAM_MECHANISMS)[number];

export const SASL_MECHANISMS: readonly SaslMechanism[] = ["PLAIN", ...SCRAM_MECHANISMS, "OAUTHBEARER"];
export type SaslMechanism = "PLAIN" | ScramMechanism | "OAUTHBEARER";
