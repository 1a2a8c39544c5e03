/**
 * SaslAuthenticate, versions 0-2: always returns the error ILLEGAL_SASL_STATE, because no listener uses SASL. The connection stays usable.
 * Source: KIP-152, and the response of Apache Kafka 4.3.1 on a PLAINTEXT listener.
 */
import { errorCode, SaslAuthenticate } from "../../protocol/mod.ts";
import { anyone } from "../access/rules.ts";
import { handler } from "../handler.ts";

const NOTHING = new Uint8Array(0);

export const saslAuthenticate = handler({
  api: SaslAuthenticate,
  access: anyone(),
  handle: (_request, { connection }) => ({
    errorCode: errorCode("ILLEGAL_SASL_STATE"),
    errorMessage: `Cannot authenticate: listener "${connection.listener}" does not use authentication`,
    authBytes: NOTHING,
  }),
  refuse: (_request, error, message) => ({ errorCode: errorCode(error), errorMessage: message, authBytes: NOTHING }),
});
