/** Converts the `ssl.*` settings of a listener to the options of `io`. */
import type { KeySource, TlsServer, TlsSources } from "../../io/mod.ts";
import type { BrokerSettings } from "../node_settings.ts";

/** @param values from `NodeSettings.ofListener`. */
export function tlsSourcesOf(values: BrokerSettings): TlsSources {
  const files = (...paths: readonly string[]): KeySource[] => paths.filter((path) => path !== "").map((path) => ({ path }));
  const inline = (...texts: readonly string[]): KeySource[] => texts.filter((text) => text !== "").map((content) => ({ content }));
  return {
    keyStore: [
      ...files(values.sslKeystoreLocation, values.sslCertificateLocation),
      ...inline(values.sslKeystoreKey, values.sslKeystoreCertificateChain),
    ],
    trustStore: [...files(values.sslTruststoreLocation), ...inline(values.sslTruststoreCertificates)],
    ...values.sslKeystorePassword === "" ? {} : { keyStorePassword: values.sslKeystorePassword },
    ...values.sslIssuedNames.length === 0 ? {} : { issuedNames: values.sslIssuedNames },
    ...values.sslKeyPassword === "" ? {} : { keyPassword: values.sslKeyPassword },
    ...values.sslTruststorePassword === "" ? {} : { trustStorePassword: values.sslTruststorePassword },
  };
}

/** Returns the accepted versions and cipher suites. An empty list of versions means the default, as in Kafka. */
export function tlsOptionsOf({ sslEnabledProtocols: enabled, sslCipherSuites }: BrokerSettings): Pick<TlsServer, "versions" | "ciphers"> {
  const versions = (["TLSv1.2", "TLSv1.3"] as const).filter((version) => enabled.length === 0 || enabled.includes(version));
  return { versions, ciphers: sslCipherSuites };
}
