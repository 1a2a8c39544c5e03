/**
 * SaslHandshake, versions 0-1: chooses the mechanism of a login (`login/connection_login.ts`). On a listener without SASL, the error is
 * ILLEGAL_SASL_STATE. Source: KIP-43, and the response of Apache Kafka 4.4.0 on a PLAINTEXT listener.
 */
import { errorCode, SaslHandshake } from "../../protocol/mod.ts";
import { anyone } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

export const saslHandshake = handler({
  api: SaslHandshake,
  access: anyone(),
  handle({ mechanism }, { connection, apiVersion }) {
    const { error, mechanisms } = connection.sasl?.handshake(mechanism, apiVersion === 0) ??
      { error: "ILLEGAL_SASL_STATE", mechanisms: [] };
    return { errorCode: errorCode(error), mechanisms };
  },
  refuse: (_request, error) => ({ errorCode: errorCode(error), mechanisms: [] }),
});
