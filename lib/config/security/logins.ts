/** Derives from the `sasl.*` settings how clients log in on each listener. */
import {
  GROUP_PREFIX,
  InvalidJaas,
  type JaasModule,
  parseJaasConfig,
  parseJaasFile,
  SASL_MECHANISMS,
  type SaslMechanism,
  toNumberOrInfinity,
} from "../../protocol/mod.ts";
import { ADMIN_LISTENER, adminProtocolOf, parseListeners, usesSasl } from "../addresses/listeners.ts";
import type { BrokerSettings, NodeSettings } from "../node_settings.ts";
import { DEFAULT_SCOPES } from "./sasl_settings.ts";

export interface LoginRules {
  readonly mechanisms: readonly SaslMechanism[];
  /** The users of PLAIN from the JAAS settings. */
  readonly fixedUsers: readonly { readonly user: string; readonly password: string }[];
  /** Null if the listener accepts no tokens. */
  readonly tokens: TokenRules | null;
  /** Only the HTTP listener can have single sign-on. */
  readonly signOn?: SignOnRules | null;
}

export interface ClaimRules {
  readonly issuer: string;
  readonly userClaim: string;
  /** Empty if groups are ignored. */
  readonly groupsClaim: string;
  readonly clockSkewSeconds: number;
}

export interface TokenRules extends ClaimRules {
  readonly keysUrl: string;
  readonly refreshMs: number;
  readonly audience: readonly string[];
}

export interface SignOnRules extends ClaimRules {
  readonly clientId: string;
  /** Empty for a public client. */
  readonly clientSecret: string;
  readonly scopes: readonly string[];
}

/** Java would replace such a password with a system property. Taken literally, it is easy to guess. */
const PLACEHOLDER = /^\$\{.*\}$/;
/** Login modules that need no Java here. Only the first one has options that matter to a server. */
const MODULES = ["PlainLoginModule", "ScramLoginModule", "OAuthBearerLoginModule"];

/**
 * Returns the rules of the Kafka listeners with SASL, and of the HTTP listener, by name.
 * @param problems receives the reasons why a broker cannot start. The rules leave out users and tokens whose settings have a problem.
 */
export function loginRulesOf(config: NodeSettings, problems: string[] = []): ReadonlyMap<string, LoginRules> {
  const rules = new Map<string, LoginRules>();
  const reporter = (name: string) => (why: string) => void problems.push(`Cannot accept logins on listener "${name}": ${why}`);
  for (const name of saslListenersOf(config.values)) {
    const report = reporter(name);
    const mechanisms = mechanismsOf(config.ofListener(name), report);
    rules.set(name, {
      mechanisms,
      fixedUsers: mechanisms.includes("PLAIN") ? fixedUsersOf(config, name, report) : [],
      tokens: mechanisms.includes("OAUTHBEARER") ? tokenRulesOf(config.ofListener(name, "OAUTHBEARER"), report) : null,
    });
  }
  return rules.set(ADMIN_LISTENER, httpRulesOf(config, [...rules.values()], reporter(ADMIN_LISTENER)));
}

/** Returns whether a login on any listener can have groups. */
export const hasGroups = (rules: ReadonlyMap<string, LoginRules>): boolean =>
  rules.values().some(({ tokens, signOn }) => Boolean(tokens?.groupsClaim || signOn?.groupsClaim));

/** Returns the names of the Kafka listeners on which clients must log in. */
export function saslListenersOf(settings: BrokerSettings): readonly string[] {
  const planned = parseListeners(settings);
  return planned.ok ? planned.value.filter(({ securityProtocol }) => usesSasl(securityProtocol)).map(({ name }) => name) : [];
}

/** Returns the reasons why a broker cannot start with these settings of logins. */
export function loginProblems(config: NodeSettings): readonly string[] {
  const { values } = config;
  const problems: string[] = [];
  if (saslListenersOf(values).length > 0 || usesSasl(adminProtocolOf(values)) || wantsSignOn(values)) loginRulesOf(config, problems);
  const hasSuperGroup = values.superUsers.split(";").some((name) => name.trim().startsWith(GROUP_PREFIX));
  // A node that accepts no tokens still gets groups with forwarded requests.
  if (hasSuperGroup && values.saslOauthbearerGroupsClaimName === "" && !hasGroups(loginRulesOf(config))) {
    problems.push('Cannot use a group in "super.users", because no user has groups: set "sasl.oauthbearer.groups.claim.name"');
  }
  const principal = `User:${values.bootstrapUserName}`;
  if (values.bootstrapUserPassword === "") {
    if (values.bootstrapUserReset) problems.push('Cannot reset the first user without a password: set "bootstrap.user.password"');
  } else if (values.authorizerClassName !== "" && !values.superUsers.split(";").some((name) => name.trim() === principal)) {
    problems.push(`Cannot create a first user without permissions: add ${principal} to "super.users", or remove "bootstrap.user.password"`);
  }
  return problems;
}

/** Returns the user and password with which a broker of Apache Kafka would log in on a listener. Null if there are none that can be used. */
export function brokerLoginOf(config: NodeSettings, listener: string): { readonly user: string; readonly password: string } | null {
  const modules = SASL_MECHANISMS.flatMap((mechanism) => modulesOf(config.ofListener(listener, mechanism), listener, () => {}));
  const options = modules.map(({ options }) => options).find((options) => options.has("username") && options.get("password"));
  if (options === undefined || PLACEHOLDER.test(options.get("password")!)) return null;
  return { user: options.get("username")!, password: options.get("password")! };
}

type Report = (why: string) => void;

/** HTTP accepts the users and tokens of the Kafka listeners, unless it has settings of its own. */
function httpRulesOf(config: NodeSettings, others: readonly LoginRules[], report: Report): LoginRules {
  const values = config.ofListener(ADMIN_LISTENER, "OAUTHBEARER");
  const enabled = config.isSetForListener(ADMIN_LISTENER, "sasl.enabled.mechanisms") ? mechanismsOf(values, report) : SASL_MECHANISMS;
  const inherited = others.find(({ tokens }) => tokens !== null)?.tokens ?? null;
  const hasTokens = values.saslEnabledMechanisms.includes("OAUTHBEARER") && (values.saslOauthbearerJwksEndpointUrl !== "" || !inherited);
  const hasUsers = others.length === 0 ||
    ["sasl.jaas.config", "plain.sasl.jaas.config"].some((name) => config.isSetForListener(ADMIN_LISTENER, name));
  const tokens = hasTokens ? tokenRulesOf(values, report) : enabled.includes("OAUTHBEARER") ? inherited : null;
  const ownAudience = isSetForHttp(config, "sasl.oauthbearer.expected.audience") && { audience: values.saslOauthbearerExpectedAudience };
  const provider = values.saslOauthbearerExpectedIssuer === "" && tokens !== null ? tokens : claimRulesOf(values);
  return {
    mechanisms: enabled.filter((mechanism) => mechanism !== "OAUTHBEARER" || tokens !== null),
    fixedUsers: hasUsers ? fixedUsersOf(config, ADMIN_LISTENER, report) : others.flatMap(({ fixedUsers }) => fixedUsers),
    tokens: tokens && { ...tokens, ...httpClaimsOf(config, tokens, others), ...ownAudience },
    signOn: signOnRulesOf(values, httpClaimsOf(config, provider, others), report),
  };
}

const isSetForHttp = (config: NodeSettings, name: string): boolean =>
  [name, `oauthbearer.${name}`].some((one) => config.isSetForListener(ADMIN_LISTENER, one));

/** Without a setting of its own, HTTP reads the groups of an issuer as the Kafka listeners do. A user could otherwise escape a denial. */
function httpClaimsOf(config: NodeSettings, rules: ClaimRules, others: readonly LoginRules[]): ClaimRules {
  const own = claimRulesOf(config.ofListener(ADMIN_LISTENER, "OAUTHBEARER"));
  const withGroups = [rules, ...others.map(({ tokens }) => tokens)].find((one) => one?.issuer === rules.issuer && one.groupsClaim !== "");
  return {
    ...rules,
    userClaim: (isSetForHttp(config, "sasl.oauthbearer.sub.claim.name") ? own : rules).userClaim,
    groupsClaim: (isSetForHttp(config, "sasl.oauthbearer.groups.claim.name") ? own : withGroups ?? own).groupsClaim,
  };
}

function mechanismsOf({ saslEnabledMechanisms: names }: BrokerSettings, report: Report): readonly SaslMechanism[] {
  const advice = `Choose from ${SASL_MECHANISMS.join(", ")} in "sasl.enabled.mechanisms"`;
  if (names.includes("GSSAPI")) report(`Barnabas has no Kerberos (GSSAPI). ${advice}`);
  if (names.length === 0) report(`it has no mechanism. ${advice}`);
  return SASL_MECHANISMS.filter((mechanism) => names.includes(mechanism));
}

function fixedUsersOf(config: NodeSettings, listener: string, report: Report): LoginRules["fixedUsers"] {
  return modulesOf(config.ofListener(listener, "PLAIN"), listener, report).flatMap(({ name, options }) => {
    if (!MODULES.includes(name)) report(`Barnabas cannot load the Java class of a JAAS login module. Use only ${MODULES.join(", ")}`);
    return [...name === MODULES[0] ? options : []].flatMap(([key, password]) => {
      if (!key.startsWith("user_")) return [];
      if (!PLACEHOLDER.test(password)) return [{ user: key.slice("user_".length), password }];
      report(`the JAAS option "${key}" has a placeholder instead of a password`);
      return [];
    });
  });
}

/** Looks for the JAAS configuration of a listener in the same order as Apache Kafka. */
function modulesOf({ saslJaasConfig, saslJaasSections }: BrokerSettings, listener: string, report: Report): readonly JaasModule[] {
  try {
    if (saslJaasConfig !== "" || saslJaasSections === "") return parseJaasConfig(saslJaasConfig);
    const sections = parseJaasFile(saslJaasSections);
    return sections.get(`${listener.toLowerCase()}.KafkaServer`) ?? sections.get("KafkaServer") ?? [];
  } catch (error) {
    if (!(error instanceof InvalidJaas)) throw error;
    report(`${saslJaasConfig === "" ? "the JAAS file" : '"sasl.jaas.config"'} is invalid: ${error.message}`);
    return [];
  }
}

function tokenRulesOf(values: BrokerSettings, report: Report): TokenRules | null {
  const { saslOauthbearerJwksEndpointUrl: keysUrl, saslOauthbearerExpectedIssuer: issuer } = values;
  const audience = values.saslOauthbearerExpectedAudience;
  const required = {
    "jwks.endpoint.url": URL.canParse(keysUrl),
    "expected.issuer": issuer !== "",
    "expected.audience": audience.length > 0,
  };
  const missing = Object.entries(required).filter(([, isSet]) => !isSet).map(([name]) => `"sasl.oauthbearer.${name}"`);
  if (missing.length > 0) {
    report(`OAUTHBEARER would accept forged tokens, or tokens for other services. Set ${missing.join(" and ")}`);
    return null;
  }
  return { ...claimRulesOf(values), keysUrl, audience, refreshMs: toNumberOrInfinity(values.saslOauthbearerJwksEndpointRefreshMs) };
}

const claimRulesOf = (values: BrokerSettings): ClaimRules => ({
  issuer: values.saslOauthbearerExpectedIssuer,
  userClaim: values.saslOauthbearerSubClaimName,
  groupsClaim: values.saslOauthbearerGroupsClaimName,
  clockSkewSeconds: values.saslOauthbearerClockSkewSeconds,
});

const wantsSignOn = (values: BrokerSettings): boolean =>
  [values.adminSsoClientId, values.adminSsoClientSecret, values.adminSsoUserClaimName].some((value) => value !== "") ||
  values.adminSsoScopes.join() !== DEFAULT_SCOPES.join();

function signOnRulesOf(values: BrokerSettings, claims: ClaimRules, report: Report): SignOnRules | null {
  if (!wantsSignOn(values)) return null;
  const { adminSsoClientId: clientId, adminSsoClientSecret: clientSecret, adminSsoScopes: scopes } = values;
  const required = {
    '"admin.sso.client.id"': clientId !== "",
    'the URL of the provider in "sasl.oauthbearer.expected.issuer"': /^https?:/.test(claims.issuer) && URL.canParse(claims.issuer),
    'openid in "admin.sso.scopes", which are separated by commas': scopes.includes("openid"),
    '"authorizer.class.name", or every account of the provider could do everything': values.authorizerClassName !== "",
  };
  const missing = Object.entries(required).filter(([, isSet]) => !isSet);
  for (const [need] of missing) report(`single sign-on needs ${need}`);
  if (missing.length > 0) return null;
  return { ...claims, userClaim: values.adminSsoUserClaimName || claims.userClaim, clientId, clientSecret, scopes };
}
