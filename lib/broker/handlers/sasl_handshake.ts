/**
 * SaslHandshake, versions 0-1: always returns the error ILLEGAL_SASL_STATE, because no listener uses SASL.
 * Source: KIP-43, and the response of Apache Kafka 4.3.1 on a PLAINTEXT listener.
 */
import { errorCode, SaslHandshake } from "../../protocol/mod.ts";
import { anyone } from "../access/rules.ts";
import { handler } from "../handler.ts";

export const saslHandshake = handler({
  api: SaslHandshake,
  access: anyone(),
  handle: () => ({ errorCode: errorCode("ILLEGAL_SASL_STATE"), mechanisms: [] }),
  refuse: (_request, error) => ({ errorCode: errorCode(error), mechanisms: [] }),
});
