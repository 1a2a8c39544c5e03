import { expect, test } from "bun:test";
import { loadSettings, loginRulesOf, NodeSettings, type SettingTexts, STANDARD_AUTHORIZER } from "../../../lib/config/mod.ts";
import { PLAIN_MODULE } from "../../support/security/login_setup.ts";

const LISTENERS = "listeners=IN_A://127.0.0.1:1,OUT://127.0.0.1:2\nlistener.security.protocol.map=IN_A:SASL_PLAINTEXT,OUT:SASL_PLAINTEXT\n";
const jaas = (user: string) => `${PLAIN_MODULE} user_${user}="hunter2";`;

function rulesOf({ properties = "", ...texts }: SettingTexts) {
  const { given, errors } = loadSettings({ ...texts, properties: LISTENERS + properties });
  expect(errors).toEqual([]);
  return loginRulesOf(new NodeSettings(given));
}
const usersOf = (texts: SettingTexts) =>
  Object.fromEntries([...rulesOf(texts)].map(([name, { fixedUsers }]) => [name, fixedUsers.map(({ user }) => user)]));

test("JAAS comes from the file that KAFKA_OPTS names, and a listener's section or setting has precedence", () => {
  const env = { KAFKA_OPTS: "-Xmx1g -Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf -Da=b" };
  const file = `KafkaServer { ${jaas("all")} };\nout.KafkaServer { ${jaas("out")} };\nKafkaClient { ${jaas("client")} };`;
  const files = new Map([["/etc/kafka/secrets/jaas.conf", file]]);
  expect(usersOf({ env, files })).toEqual({ IN_A: ["all"], OUT: ["out"], ADMIN: ["all", "out"] });
  const more = {
    KAFKA_LISTENER_NAME_IN_A_PLAIN_SASL_JAAS_CONFIG: jaas("in"),
    KAFKA_LISTENER_NAME_ADMIN_PLAIN_SASL_JAAS_CONFIG: jaas("web"),
  };
  expect(usersOf({ env: { ...env, ...more }, files })).toEqual({ IN_A: ["in"], OUT: ["out"], ADMIN: ["web"] });
});

test("HTTP accepts the tokens of a Kafka listener, unless its own mechanisms exclude them", () => {
  const prefix = "listener.name.out.oauthbearer.sasl";
  const properties = `listener.name.out.sasl.enabled.mechanisms=OAUTHBEARER
${prefix}.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler
${prefix}.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;
${prefix}.oauthbearer.jwks.endpoint.url=file:/keys.json
${prefix}.oauthbearer.expected.issuer=me
${prefix}.oauthbearer.expected.audience=kafka\n`;
  const issuers = (more: string) => [...rulesOf({ properties: properties + more }).values()].map(({ tokens }) => tokens?.issuer);
  expect(issuers("")).toEqual([undefined, "me", "me"]);
  expect(issuers("listener.name.admin.sasl.enabled.mechanisms=PLAIN")).toEqual([undefined, "me", undefined]);
});

test.each([
  ["listener.name.out.sasl.enabled.mechanisms=PLAIN,GSSAPI", 'listener "OUT": Barnabas has no Kerberos'],
  ["sasl.enabled.mechanisms=", "it has no mechanism"],
  ["sasl.enabled.mechanisms=DIGEST-MD5", "accepted is a list of PLAIN"],
  ["delegation.token.secret.key=hunter2", "no delegation tokens"],
  ["listener.name.out.plain.sasl.server.callback.handler.class=org.example.Ldap", "cannot load Java classes"],
  ['sasl.jaas.config=org.example.LdapLoginModule required password="hunter2";', "cannot load the Java class"],
  [`sasl.jaas.config=${PLAIN_MODULE} user_a="hunter2"`, '"sasl.jaas.config" is invalid: expected an option'],
  [`sasl.jaas.config=${PLAIN_MODULE} user_a="\${PASSWORD}";`, "has a placeholder"],
  ["bootstrap.user.reset=true", 'set "bootstrap.user.password"'],
  [`bootstrap.user.password=hunter2\nauthorizer.class.name=${STANDARD_AUTHORIZER}`, 'add User:admin to "super.users"'],
])("%s prevents the start", (properties, message) => {
  const errors = loadSettings({ properties: LISTENERS + properties }).errors.join("\n");
  expect(errors).toContain(message);
  expect(errors).not.toContain("hunter2");
});
