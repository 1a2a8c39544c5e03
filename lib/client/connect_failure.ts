/** Explains why a connection to a broker could not be opened, and what to check. */
import { DeadlineExceeded } from "../io/mod.ts";
import { FrameError } from "../protocol/mod.ts";
import { KafkaError } from "./errors.ts";

const CHECK_LISTENER = `Check that the port belongs to a Kafka listener without TLS and SASL`;
const ADVICE: Readonly<Record<string, string>> = {
  ECONNREFUSED: "Check the port, and that the broker is running",
  ENOTFOUND: "Check the host name",
  EAI_AGAIN: "Check the host name and the name server",
};

/**
 * Creates the error for a failed connection attempt, with advice on what to check.
 * @param name the broker with its address.
 * @param isAdvertised whether the cluster returned the address. Otherwise it is from `bootstrapServers`.
 * @param cause error of the connection attempt, or of the first request.
 */
export function connectFailure(name: string, isAdvertised: boolean, cause: unknown): KafkaError {
  const [why, advice] = reasonOf(cause);
  const origin = isAdvertised ? `. The cluster has returned this address: see "advertised.listeners" of the broker` : "";
  const error = cause instanceof DeadlineExceeded ? "REQUEST_TIMED_OUT" : "NETWORK_EXCEPTION";
  return new KafkaError(error, `Cannot connect to ${name}: ${why}. ${advice}${origin}`, { cause });
}

/** Returns why a connection attempt has failed, and what to check. */
export function reasonOf(cause: unknown): readonly [why: string, advice: string] {
  if (cause instanceof DeadlineExceeded) return [`no answer in ${Math.round(cause.budgetMs)} ms`, CHECK_LISTENER];
  if (cause instanceof KafkaError) {
    const protocol = cause.cause instanceof FrameError ? cause.cause.looksLike : null;
    return [protocol === null ? cause.message : `the server speaks ${protocol}, not the Kafka protocol`, CHECK_LISTENER];
  }
  const code = cause instanceof Error && "code" in cause ? String(cause.code) : String(cause);
  return [code, ADVICE[code] ?? "Check the address and the network"];
}
