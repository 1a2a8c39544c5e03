/** Turns the options `tls`, `users` and `acls` of an embedded broker into settings and metadata. */
import { PASSWORD_LENGTH_MAX, passwordChanges } from "../broker/mod.ts";
import { ADMIN_LISTENER, isWildcard, parseAddress, STANDARD_AUTHORIZER } from "../config/mod.ts";
import { createAuthority, type Deadline, type Io, issueCertificate } from "../io/mod.ts";
import { type RunningNode, SettingsRefused } from "../node/mod.ts";
import { type Acl, aclProblem, SCRAM_MECHANISMS, WILDCARD } from "../protocol/mod.ts";

export interface SecurityOptions {
  /** Serves TLS, with a certificate from a new authority. With `clientAuth`, clients log in with `clientCertificate`. */
  readonly tls?: boolean | { readonly clientAuth: "requested" | "required" };
  /** Passwords by user name. Clients must then log in, with PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. */
  readonly users?: Readonly<Record<string, string>>;
  /** Turns ACLs on: clients may do only what these allow. */
  readonly acls?: readonly FixtureAcl[];
}

/** An ACL. Its defaults are the pattern type `literal`, all hosts, and the permission `allow`. */
export type FixtureAcl = Pick<Acl, "principal" | "operation" | "resourceType" | "resourceName"> & Partial<Acl>;

export type Authority = Awaited<ReturnType<typeof createAuthority>>;

/** Includes the time to hash the passwords of all users. */
export const STORE_ACCESS_MS = 60_000;
const CERTIFICATE_DAYS = 365;
const LOCAL_HOSTS = ["localhost", "127.0.0.1", "::1"];

/** Returns the settings that secure all listeners. Settings that the user has given override them. @throws {SettingsRefused} */
export async function securitySettings(
  io: Io,
  { tls = false, users, acls }: SecurityOptions,
  given: ReadonlyMap<string, string>,
  peerHosts: readonly string[] = [],
): Promise<{ readonly settings: ReadonlyMap<string, string>; readonly authority: Authority | null }> {
  const problems = [...Object.entries(users ?? {}).map(userProblem), ...(acls ?? []).map((acl) => aclProblem(completed(acl)))];
  if (problems.some(Boolean)) throw new SettingsRefused(problems.filter(Boolean).join("; "));
  const settings = new Map<string, string>(acls === undefined ? [] : [["authorizer.class.name", STANDARD_AUTHORIZER]]);
  if (!tls && users === undefined) return { settings, authority: null };

  const protocol = users === undefined ? "SSL" : tls ? "SASL_SSL" : "SASL_PLAINTEXT";
  const addressesOf = (setting: string) =>
    (given.get(setting) ?? "").split(",").map((text) => parseAddress(text.trim())).flatMap((parsed) => parsed.ok ? [parsed.value] : []);
  const names = [...addressesOf("listeners").map(({ name }) => name), ADMIN_LISTENER];
  const map = "listener.security.protocol.map";
  if (given.has(map)) throw new SettingsRefused(`Cannot combine "tls" or "users" with "${map}": use only the options, or only settings`);
  settings.set(map, names.map((name) => `${name}:${protocol}`).join(","));
  if (users !== undefined) settings.set("sasl.enabled.mechanisms", ["PLAIN", ...SCRAM_MECHANISMS].join(","));
  if (!tls) return { settings, authority: null };

  const authority = await createAuthority(io, "Barnabas test CA");
  const hosts = ["listeners", "advertised.listeners", "admin.listener"].flatMap(addressesOf).map(({ host }) => host);
  const altNames = [...new Set([...LOCAL_HOSTS, ...peerHosts, ...hosts.filter((host) => !isWildcard(host))])];
  const { certificate, key } = await issueCertificate(io, authority, { subject: "Barnabas", altNames, days: CERTIFICATE_DAYS });
  settings.set("ssl.keystore.key", key).set("ssl.keystore.certificate.chain", certificate);
  if (tls === true) return { settings, authority };

  settings.set("ssl.truststore.certificates", authority.certificate).set("ssl.principal.mapping.rules", "RULE:^CN=(.*)$/$1/");
  // A listener with SASL ignores the general setting.
  for (const name of names) settings.set(`listener.name.${name.toLowerCase()}.ssl.client.auth`, tls.clientAuth);
  return { settings, authority };
}

/** Stores the users and ACLs. Those from an earlier start with the same directory stay. @throws {SettingsRefused} */
export async function storeAccess(node: RunningNode, { users = {}, acls = [] }: SecurityOptions, deadline: Deadline): Promise<void> {
  const changes = [
    ...Object.entries(users).flatMap(([user, password]) => passwordChanges(node.services.io, user, password)),
    ...acls.map((acl) => ({ type: "aclChanged", acl: completed(acl), isPresent: true } as const)),
  ];
  if (changes.length === 0) return;
  const row = await node.controller.changeAccess(changes, deadline);
  if (!row.ok) throw new SettingsRefused(row.message);
}

/** Returns the TLS options of a client that logs in as `User:NAME`. */
export async function clientCertificate(io: Io, authority: Authority, user: string): Promise<{ ca: string; cert: string; key: string }> {
  const { certificate, key } = await issueCertificate(io, authority, { subject: user, altNames: LOCAL_HOSTS, days: CERTIFICATE_DAYS });
  return { ca: authority.certificate, cert: certificate, key };
}

const completed = ({ patternType = "literal", host = WILDCARD, permission = "allow", ...rest }: FixtureAcl): Acl => (
  { ...rest, patternType, host, permission }
);

function userProblem([user, password]: readonly [string, string]): string | null {
  if (user !== "" && password && password.length <= PASSWORD_LENGTH_MAX) return null;
  return `Cannot create the user "${user}": it needs a name, and a password of 1 to ${PASSWORD_LENGTH_MAX} characters`;
}
