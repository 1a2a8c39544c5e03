/** TLS of a listener, for Kafka's protocol and for HTTP. */
import type { TlsServer, TlsSession } from "../../io/mod.ts";

export interface ListenerTls {
  readonly server: TlsServer;
  /**
   * Returns the principal that the client's certificate proves. It is `User:ANONYMOUS` without a trusted certificate, and on listeners with
   * SASL. Returns null if no mapping rule gives a name: the client must then be refused.
   */
  principalOf(session: TlsSession): string | null;
}

export const unmappedSubject = ({ peer }: TlsSession): string =>
  `no rule of "ssl.principal.mapping.rules" gives a name for the subject ${JSON.stringify(peer?.subject)}`;
