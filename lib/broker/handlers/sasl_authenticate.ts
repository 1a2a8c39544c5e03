/**
 * SaslAuthenticate, versions 0-2: carries the messages of a login (`login/connection_login.ts`). On a listener without SASL, the error is
 * ILLEGAL_SASL_STATE, and the connection stays usable. Source: KIP-152, KIP-368, and the response of Apache Kafka 4.4.0.
 */
import { errorCode, SaslAuthenticate } from "../../protocol/mod.ts";
import { anyone } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

const NOTHING = new Uint8Array(0);

export const saslAuthenticate = handler({
  api: SaslAuthenticate,
  access: anyone(),
  handle: ({ authBytes }, { connection, deadline }) =>
    connection.sasl?.authenticate(authBytes, deadline).then(({ error, ...reply }) => ({ errorCode: errorCode(error), ...reply })) ?? ({
      errorCode: errorCode("ILLEGAL_SASL_STATE"),
      errorMessage: `Cannot authenticate: listener "${connection.listener}" does not use authentication`,
      authBytes: NOTHING,
    }),
  refuse: (_request, error, message) => ({ errorCode: errorCode(error), errorMessage: message, authBytes: NOTHING }),
});
