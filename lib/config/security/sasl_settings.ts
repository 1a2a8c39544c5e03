/** Settings of logins. Most can have their own value for a listener, or for a mechanism of a listener. */
import { SASL_MECHANISMS } from "../../protocol/mod.ts";
import { durationMs, flag, int, list, password, text } from "../declarations/declare.ts";

export const DEFAULT_SCOPES = ["openid", "profile", "email"];

const perListener = { perListener: true } as const;
/** Refuses all Java classes but those of Apache Kafka: ignoring a class could let other clients in. */
const onlyClasses = (...names: readonly string[]) => ({
  ...perListener,
  oneOf: ["", ...names.map((name) => `org.apache.kafka.common.security.${name}`)],
  form: { accepted: "only Kafka's own classes that verify credentials, because Barnabas cannot load Java classes" },
  kafka: "can load other Java classes",
});

export const saslSettings = [
  list("sasl.enabled.mechanisms", ["SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN"], "Mechanisms with which clients may log in", {
    ...perListener,
    oneOf: [...SASL_MECHANISMS, "GSSAPI"],
    form: { accepted: `a list of ${SASL_MECHANISMS.join(", ")}, separated by commas` },
    kafka: "also has GSSAPI (Kerberos), which is its default",
  }),
  password("sasl.jaas.config", "", 'Fixed users of PLAIN, as options user_NAME="PASSWORD" of a PlainLoginModule', {
    ...perListener,
    kafka: "ignores this setting without the prefix of a listener and a mechanism",
  }),
  password("sasl.jaas.sections", "", "Content of a JAAS file with the section KafkaServer. The default is the file that KAFKA_OPTS names", {
    own: true,
  }),
  text("bootstrap.user.name", "admin", "Name of the first user", { own: true, form: { accepted: "a user name", matches: /^.{1,255}$/ } }),
  password("bootstrap.user.password", "", "Password of the first user. A cluster creates this user only once", { own: true }),
  flag("bootstrap.user.reset", false, "Whether each start sets the password of the first user again. For a lost password", { own: true }),
  text("sasl.oauthbearer.jwks.endpoint.url", "", "Address of the public keys with which the identity provider signs tokens", {
    ...perListener,
    form: { accepted: "a URL that starts with https:, http: or file:", matches: /^(?:(?:https?|file):.+)?$/ },
    kafka: "accepts unsigned tokens without this setting",
  }),
  durationMs("sasl.oauthbearer.jwks.endpoint.refresh.ms", 3_600_000, "Time after which these keys are loaded again", perListener),
  text("sasl.oauthbearer.expected.issuer", "", 'Required value of the claim "iss"', {
    ...perListener,
    kafka: "can be told to skip this check",
  }),
  list("sasl.oauthbearer.expected.audience", [], 'Accepted values of the claim "aud"', {
    ...perListener,
    kafka: "can be told to skip this check",
  }),
  text("sasl.oauthbearer.sub.claim.name", "sub", "Claim that contains the user name", perListener),
  text("sasl.oauthbearer.groups.claim.name", "", "Claim with the groups that ACLs can name, for example groups or realm_access.roles", {
    ...perListener,
    own: true,
  }),
  text("admin.sso.client.id", "", "Id of the console at the provider in `sasl.oauthbearer.expected.issuer`. Turns single sign-on on", {
    own: true,
  }),
  password("admin.sso.client.secret", "", "Secret of the console at the identity provider. Empty for a public client", { own: true }),
  list("admin.sso.scopes", DEFAULT_SCOPES, "Scopes that single sign-on asks for", { own: true }),
  text("admin.sso.user.claim.name", "", "Claim with the user name in single sign-on. The default is `sasl.oauthbearer.sub.claim.name`", {
    own: true,
  }),
  int("sasl.oauthbearer.clock.skew.seconds", 30, "Tolerance for the times in a token", { ...perListener, min: 0 }),
  durationMs("connections.max.reauth.ms", 0, "Time after which a connection must log in again. With 0, only a token's expiry ends it", {
    ...perListener,
  }),
  int("connection.failed.authentication.delay.ms", 100, "Shortest time until a failed login is answered", { min: 0 }),
  int("connection.login.timeout.ms", 30_000, "Time from opening a connection within which a client must log in", { min: 1, own: true }),
  int("sasl.server.max.receive.size", 524_288, "Largest request before the login, in bytes", { ...perListener, min: 1_024 }),
  text(
    "sasl.server.callback.handler.class",
    "",
    "Java class that verifies credentials",
    onlyClasses(
      "oauthbearer.OAuthBearerValidatorCallbackHandler",
      "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
      "plain.internals.PlainServerCallbackHandler",
      "scram.internals.ScramServerCallbackHandler",
    ),
  ),
  text(
    "sasl.oauthbearer.jwt.validator.class",
    "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
    "Java class that verifies tokens",
    onlyClasses("oauthbearer.DefaultJwtValidator", "oauthbearer.BrokerJwtValidator"),
  ),
] as const;
