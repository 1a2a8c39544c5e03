/**
 * Derives from the settings how the nodes of a cluster encrypt and authenticate their connections. Apache Kafka has one listener for
 * metadata and one for records. Barnabas sends both through one listener, which must be as safe as each of the two (decision 50).
 */
import { listenerProtocolOf, type SecurityProtocol, usesSasl, usesTls } from "../addresses/listeners.ts";
import type { BrokerSettings, NodeSettings } from "../node_settings.ts";
import { brokerLoginOf } from "./logins.ts";

const SECRET_CHARACTERS_MIN = 16;

export interface PeerSecurityPlan {
  /** The listener whose `ssl.*` settings apply. Null without TLS. */
  readonly tls: { readonly name: string; readonly securityProtocol: SecurityProtocol } | null;
  /** Whether a node's certificate must name the host that the node has in the list of voters. */
  readonly checksCertificates: boolean;
  /** Two nodes must have one of these in common. Empty if the nodes use no secret. */
  readonly secrets: readonly string[];
}

export function peerSecurityOf(config: NodeSettings): PeerSecurityPlan {
  const { values } = config;
  const tls = listenersOf(values).find(({ securityProtocol }) => usesTls(securityProtocol)) ?? null;
  const own = tls?.securityProtocol === "SSL" ? config.ofListener(tls.name) : null;
  const isMutual = own?.sslClientAuth.toLowerCase() === "required" && own.sslEndpointIdentificationAlgorithm !== "";
  const secrets = [values.clusterSecret || brokerPasswordOf(config), values.clusterSecretPrevious].filter((secret) => secret !== "");
  return { tls, checksCertificates: isMutual && !requiresSecret(values), secrets };
}

/** Returns whether the listener for other nodes refuses everyone else, even with the credentials of a client. */
export const arePeersAuthenticated = (config: NodeSettings): boolean =>
  requiresSecret(config.values) || (peerSecurityOf(config).checksCertificates && config.values.peerTlsStage === "require");

/** Returns the reasons why a node of a cluster cannot protect its connections as the settings demand. */
export function peerSecurityProblems(config: NodeSettings): readonly string[] {
  const { values } = config;
  const { secrets, checksCertificates } = peerSecurityOf(config);
  if (values.clusterSecret === "" && values.clusterSecretPrevious !== "") {
    return ['Cannot use "cluster.secret.previous" without "cluster.secret": set the new secret, too'];
  }
  if (values.clusterSecret !== "" && values.clusterSecret.length < SECRET_CHARACTERS_MIN) {
    return [`Cannot use "cluster.secret": it has fewer than ${SECRET_CHARACTERS_MIN} characters. Create one with "openssl rand -hex 32"`];
  }
  const withLogins = listenersOf(values).find(({ securityProtocol }) => usesSasl(securityProtocol));
  if (withLogins === undefined || secrets.length > 0 || checksCertificates) return [];
  return [
    `Cannot connect the nodes as listener "${withLogins.name}" demands (${withLogins.securityProtocol}): its JAAS settings have no ` +
    'password, or not that of a super user. Give all nodes the same "cluster.secret"',
  ];
}

/** Warns if the settings ask for security, but a stranger or a client could act as a node. */
export function peerSecurityWarnings(config: NodeSettings): readonly string[] {
  const { tls, secrets } = peerSecurityOf(config);
  if (arePeersAuthenticated(config) || (tls === null && secrets.length === 0 && config.values.authorizerClassName === "")) return [];
  return [
    "A stranger or a client could act as a node, and then read and change all data whatever the ACLs say. " +
    'Give all nodes the same "cluster.secret", and finish with "peer.secret.stage=require"',
  ];
}

/**
 * Returns the password of Kafka's login between brokers, which stands in for a missing cluster secret. Clients often know it, too. So it
 * is used only if its user may do everything anyway, and it never counts as authentication of a node.
 */
function brokerPasswordOf(config: NodeSettings): string {
  const { values } = config;
  const listeners = listenersOf(values).filter(({ securityProtocol }) => usesSasl(securityProtocol));
  const login = listeners.map(({ name }) => brokerLoginOf(config, name)).find((found) => found !== null);
  const isSuperUser = values.superUsers.split(";").some((name) => name.trim() === `User:${login?.user}`);
  return login !== undefined && (isSuperUser || values.authorizerClassName === "") ? login.password : "";
}

const requiresSecret = (values: BrokerSettings): boolean => values.clusterSecret !== "" && values.peerSecretStage === "require";

/** Returns the controller listener and, if the settings name one, Kafka's listener between brokers. */
function listenersOf(values: BrokerSettings): readonly NonNullable<PeerSecurityPlan["tls"]>[] {
  const names = [values.controllerListenerNames[0] ?? "CONTROLLER", values.interBrokerListenerName || values.securityInterBrokerProtocol];
  return names.filter((name) => name !== "").map((name) => name.toUpperCase())
    .map((name) => ({ name, securityProtocol: listenerProtocolOf(name, values) }));
}
