/** Explains why a connection to a broker could not be opened, and what to check. */
import { DeadlineExceeded, InvalidCredentials, IoFailed } from "../io/mod.ts";
import { FrameError } from "../protocol/mod.ts";
import { KafkaError } from "./errors.ts";

const CHECK_LISTENER = `Check that the port belongs to a Kafka listener. If that uses TLS, set "ssl" (security.protocol SSL or SASL_SSL)`;
const CHECK_TLS_LISTENER = "Check that the port belongs to a Kafka listener with TLS, and whether that requires a client certificate";
/** Failures of TLS that a retry cannot solve, with advice. Others, such as a closed connection, also occur while a broker restarts. */
const TLS_REFUSALS: readonly (readonly [reason: RegExp, advice: string])[] = [
  [
    /client certificate|our certificate|ALERT/,
    `Set "ssl.cert" and "ssl.key" (ssl.keystore.location) to a certificate that the broker trusts`,
  ],
  [/trusted authority|UnknownIssuer/, `Set "ssl.ca" (ssl.truststore.location) to the certificate of the broker's authority`],
  [/ALTNAME/, "Connect with a name that the broker's certificate contains"],
  [/CERT|certificate/, "Check the broker's certificate, and the clock of this machine"],
  [/in common/, "Check the TLS versions and cipher suites of both ends"],
];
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
export function connectFailure(name: string, isAdvertised: boolean, cause: unknown, usesTls: boolean): KafkaError {
  if (cause instanceof InvalidCredentials) return new KafkaError("INVALID_CONFIG", cause.message, { cause });
  const [why, advice, isPermanent = false] = reasonOf(cause, usesTls);
  const origin = isAdvertised ? `. The cluster has returned this address: see "advertised.listeners" of the broker` : "";
  const error = cause instanceof DeadlineExceeded ? "REQUEST_TIMED_OUT" : "NETWORK_EXCEPTION";
  return new KafkaError(error, `Cannot connect to ${name}: ${why}. ${advice}${origin}`, { cause, retriable: !isPermanent });
}

/** Returns why a connection attempt has failed, and what to check. */
export function reasonOf(cause: unknown, usesTls = false): readonly [why: string, advice: string, isPermanent?: boolean] {
  const checkListener = usesTls ? CHECK_TLS_LISTENER : CHECK_LISTENER;
  if (cause instanceof DeadlineExceeded) return [`no answer in ${Math.round(cause.budgetMs)} ms`, checkListener];
  // In TLS 1.3, the broker refuses a client's certificate after the connection has opened.
  const ofSocket = cause instanceof KafkaError ? cause.cause : cause;
  if (ofSocket instanceof IoFailed && ofSocket.code === "ETLS") {
    const advice = TLS_REFUSALS.find(([reason]) => reason.test(ofSocket.reason))?.[1];
    return [ofSocket.reason, advice ?? checkListener, advice !== undefined];
  }
  if (cause instanceof KafkaError) {
    if (cause.error === "SASL_AUTHENTICATION_FAILED") return [cause.message, "Check the source of the tokens"];
    const protocol = cause.cause instanceof FrameError ? cause.cause.looksLike : null;
    return [protocol === null ? cause.message : `the server speaks ${protocol}, not the Kafka protocol`, checkListener];
  }
  const code = cause instanceof Error && "code" in cause ? String(cause.code) : String(cause);
  return [code, ADVICE[code] ?? "Check the address and the network"];
}
