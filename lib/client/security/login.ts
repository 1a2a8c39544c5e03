/** Logs in on a connection with SASL. Source: KIP-43, KIP-152, KIP-255 (OAUTHBEARER), KIP-368 (session lifetime). */
import type { Deadline, Io } from "../../io/mod.ts";
import {
  type Api,
  encodeOAuthBearer,
  encodePlain,
  errorName,
  SaslAuthenticate,
  SaslFailed,
  SaslHandshake,
  SCRAM_RANDOM_BYTES,
  ScramClient,
  type ScramMechanism,
} from "../../protocol/mod.ts";
import { KafkaError } from "../errors.ts";
import type { CallOptions } from "../types.ts";
import type { ClientCredentials } from "./credentials.ts";
import type { SaslSettings } from "./settings.ts";

const NO_SASL = "the listener has no logins. Check the port, or connect without SASL";

export interface LoginContext {
  readonly io: Io;
  readonly credentials: ClientCredentials;
  /** The broker with its address. */
  readonly name: string;
  readonly deadline: Deadline;
  call<Draft, Read>(api: Api<unknown, never, Draft, Read>, draft: Draft, options: CallOptions): Promise<Read>;
}

/**
 * Returns the lifetime of the session in milliseconds, or 0 if it has no end.
 * @throws {KafkaError} not retriable if the broker refuses the login or cannot prove its identity.
 */
export async function logIn(context: LoginContext, sasl: SaslSettings): Promise<number> {
  const { io, credentials, deadline, call } = context;
  const action = `log in to ${context.name} with ${sasl.mechanism}${"username" in sasl ? ` as "${sasl.username}"` : ""}`;
  const refusal = (code: number, why: string) => new KafkaError(errorName(code), `Cannot ${action}: ${why} (${errorName(code)})`);
  const handshake = async () => {
    // Version 0 is followed by messages without a header. Kafka has had version 1 since its release 1.0.
    const { errorCode, mechanisms } = await call(SaslHandshake, { mechanism: sasl.mechanism }, { deadline, minVersion: 1 });
    if (errorCode === 0) return;
    throw refusal(errorCode, errorName(errorCode) === "ILLEGAL_SASL_STATE" ? NO_SASL : `the listener offers ${mechanisms.join(", ")}`);
  };
  let lifetimeMs = 0;
  const send = async (authBytes: Uint8Array): Promise<Uint8Array> => {
    const reply = await call(SaslAuthenticate, { authBytes }, { deadline });
    if (reply.errorCode !== 0) throw refusal(reply.errorCode, reply.errorMessage || "the broker refuses the credentials");
    lifetimeMs = Number(reply.sessionLifetimeMs);
    return reply.authBytes;
  };
  try {
    if (!("password" in sasl)) {
      const message = encodeOAuthBearer(await credentials.token(sasl, deadline), sasl.extensions);
      await handshake();
      // Any challenge reports an error. After the client's next byte, the broker fails with the reason (RFC 7628 section 3.2.3).
      if ((await send(message)).length > 0) {
        await send(Uint8Array.of(1));
        throw new SaslFailed("the broker refuses the token");
      }
    } else if (sasl.mechanism === "PLAIN") {
      await handshake();
      await send(encodePlain(sasl.username, sasl.password));
    } else {
      await handshake();
      const nonce = io.random("login").bytes(SCRAM_RANDOM_BYTES).toHex();
      const scram = new ScramClient(sasl.mechanism as ScramMechanism, sasl.username, sasl.password, nonce);
      scram.verify(await send(scram.final(await send(scram.first))));
    }
    return lifetimeMs;
  } catch (error) {
    if (error instanceof KafkaError && !error.retriable) credentials.forgetToken();
    throw error instanceof SaslFailed ? new KafkaError("SASL_AUTHENTICATION_FAILED", `Cannot ${action}: ${error.message}`) : error;
  }
}
