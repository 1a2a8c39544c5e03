/** The messages of the SASL mechanisms for clients and servers, and the JAAS syntax in which Kafka's settings hold credentials. */
export { hash, hmac, isSameSecret } from "./hashes.ts";
export * from "./jaas.ts";
export * from "./oauth_bearer.ts";
export * from "./plain.ts";
export * from "./scram.ts";
export { SaslFailed } from "./syntax.ts";
export * from "./mechanisms.ts";
