/** Settings of TLS. Each listener can have its own values. */
import { flag, list, password, text } from "../declarations/declare.ts";
import { MAPPING_RULES } from "./principal_rules.ts";

const perListener = { perListener: true } as const;
const BY_CONTENT = {
  ...perListener,
  noEffect: "the format is detected by content",
  form: { accepted: "JKS, PKCS12 or PEM", matches: /^(?:JKS|PKCS12|PEM)$/i },
};
const NO_JAVA = { ...perListener, noEffect: "TLS comes from the runtime, not from Java" };
const ANY_CHANGE = { ...perListener, noEffect: "a reloaded certificate may always have other names" };
const DEFAULT_BUILDER = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder";
/** Refuses all Java classes but the default one: ignoring a class could let other clients in. */
const onlyClass = (name: string) => ({
  ...perListener,
  oneOf: ["", name],
  form: { accepted: "only the default, because Barnabas cannot load Java classes" },
  kafka: "can load other Java classes",
});

export const tlsSettings = [
  text("ssl.keystore.location", "", "File with the private key and its certificate chain: PEM, PKCS#12 or JKS. Reloaded when it changes", {
    ...perListener,
    kafka: "reloads the file only after a request to alter the setting",
  }),
  text("ssl.certificate.location", "", "PEM file with the certificate chain, if the key store has only the key", {
    ...perListener,
    own: true,
  }),
  list(
    "ssl.issued.names",
    [],
    "If set, the key store holds a certificate authority. The node issues its own certificate for these hosts, and renews it every 30 days",
    { ...perListener, own: true },
  ),
  password("ssl.keystore.password", "", "Password of the key store", perListener),
  password("ssl.key.password", "", "Password of the private key, if it differs from that of the key store", perListener),
  password("ssl.keystore.key", "", "Private key in PEM format, instead of a file", perListener),
  password("ssl.keystore.certificate.chain", "", "Certificate chain in PEM format, instead of a file", perListener),
  text("ssl.truststore.location", "", "File with the trusted certificates: PEM, PKCS#12 or JKS. Reloaded when it changes", {
    ...perListener,
    kafka: "trusts the public authorities for client certificates if there is no trust store",
  }),
  password("ssl.truststore.password", "", "Password of the trust store", perListener),
  password("ssl.truststore.certificates", "", "Trusted certificates in PEM format, instead of a file", perListener),
  text("ssl.client.auth", "none", "Whether clients must send a certificate. A SASL_SSL listener uses only its own value, with the prefix", {
    ...perListener,
    form: { accepted: 'one of "none", "requested", "required"', matches: /^(?:none|requested|required)$/i },
  }),
  text("ssl.principal.mapping.rules", "DEFAULT", "Rules that turn the subject of a client's certificate into a user name", {
    ...perListener,
    form: { accepted: "a list of DEFAULT or RULE:pattern/replacement/[L|U], separated by commas", matches: MAPPING_RULES },
  }),
  list("ssl.enabled.protocols", ["TLSv1.2", "TLSv1.3"], "Accepted versions of TLS", {
    ...perListener,
    oneOf: ["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"],
    kafka: "can turn on TLSv1 and TLSv1.1, which Barnabas never accepts",
  }),
  list("ssl.cipher.suites", [], "Accepted cipher suites, with the names of Java or OpenSSL", {
    ...perListener,
    kafka: "also accepts suites with CBC or without forward secrecy by default",
  }),
  text("ssl.endpoint.identification.algorithm", "https", "Whether a node verifies the host name in the certificate of another node", {
    ...perListener,
    form: { accepted: '"https", or nothing to turn it off', matches: /^(?:https)?$/i },
  }),
  text("ssl.keystore.type", "JKS", "Format of the key store", BY_CONTENT),
  text("ssl.truststore.type", "JKS", "Format of the trust store", BY_CONTENT),
  text("ssl.protocol", "TLSv1.3", "Name of Java's TLS context", { ...perListener, noEffect: "ssl.enabled.protocols selects the versions" }),
  text("ssl.provider", "", "Java's provider of TLS", NO_JAVA),
  text("ssl.keymanager.algorithm", "SunX509", "Java's algorithm for selecting a key", NO_JAVA),
  text("ssl.trustmanager.algorithm", "PKIX", "Java's algorithm for verifying certificates", {
    ...NO_JAVA,
    form: { accepted: "PKIX or SunX509", matches: /^(?:PKIX|SunPKIX|(?:Sun)?X\.?509)$/i },
  }),
  text("ssl.secure.random.implementation", "", "Java's source of random numbers", NO_JAVA),
  flag("ssl.allow.dn.changes", false, "Whether a reloaded certificate may have another subject", ANY_CHANGE),
  flag("ssl.allow.san.changes", false, "Whether a reloaded certificate may have other host names", ANY_CHANGE),
  text(
    "ssl.engine.factory.class",
    "",
    "Java class that implements TLS",
    onlyClass("org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"),
  ),
  text("principal.builder.class", DEFAULT_BUILDER, "Java class that derives the principal of a connection", onlyClass(DEFAULT_BUILDER)),
] as const;
