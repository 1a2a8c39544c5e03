/**
 * Finds out whether the other end of a connection is a node of this cluster: by a shared secret, or by its certificate. Runs before the
 * handshake in `handshake.ts`, and changes no state of the node. Source: decision 50.
 */
import type { Random, TlsClient, TlsServer, TlsSession } from "../io/mod.ts";
import { DecodeError, hmac, isSameSecret, type Uuid, uuidFromBytes } from "../protocol/mod.ts";

export interface PeerSecurity {
  /** Two nodes must have one of these in common. At most `SECRETS_MAX`. Empty if the nodes use no secret. */
  readonly secrets: readonly string[];
  /** Whether this node proves a secret on the connections that it opens. */
  readonly provesSecret: boolean;
  /** Whether other nodes must prove a secret on the connections that they open. */
  readonly requiresSecret: boolean;
  readonly listen?: TlsServer;
  readonly dial?: TlsClient;
  /** Whether a node's certificate must name the node's host. Clients often have certificates of the same authority. */
  readonly checksCertificates: boolean;
  /** Returns whether a certificate is that of a super user. Absent if there is none. */
  readonly isSuperUser?: (tls: TlsSession) => boolean;
}

export const NO_SECURITY: PeerSecurity = { secrets: [], provesSecret: false, requiresSecret: false, checksCertificates: false };

/** The current secret and the previous one. */
const SECRETS_MAX = 2;

/** One end of a connection, with its random number for this connection. */
export interface Party {
  readonly nodeId: number;
  readonly nonce: Uuid;
}

export const newNonce = (random: Random): Uuid => uuidFromBytes(random.bytes(16));

/** The proofs of one connection. They are useless on another connection, in the other direction, and behind a relay that ends TLS. */
export class Proofs {
  readonly #secrets: readonly string[];
  readonly #subject: string;

  constructor(secrets: readonly string[], dialer: Party, listener: Party, tls: TlsSession | undefined) {
    this.#secrets = secrets;
    this.#subject = [dialer.nodeId, dialer.nonce, listener.nodeId, listener.nonce, tls?.binding().toBase64() ?? "plaintext"].join(" ");
  }

  /** Returns one proof for each secret, so that any common secret is enough. */
  ofDialer(): readonly Uint8Array[] {
    return this.#secrets.map((secret) => this.#proof(secret, "dialer"));
  }

  /** Returns the listener's proof, or null if no proof of the dialer is right. A stranger gets nothing to guess the secret from. */
  answer(proofs: readonly Uint8Array[]): Uint8Array | null {
    if (proofs.length > SECRETS_MAX) return null;
    const common = this.#secrets.find((secret) => proofs.some((proof) => isSameSecret(proof, this.#proof(secret, "dialer"))));
    return common === undefined ? null : this.#proof(common, "listener");
  }

  isOfListener(proof: Uint8Array): boolean {
    return this.#secrets.some((secret) => isSameSecret(proof, this.#proof(secret, "listener")));
  }

  #proof(secret: string, role: "dialer" | "listener"): Uint8Array {
    return hmac("sha256", secret, `barnabas peer proof 1 ${role} ${this.#subject}`);
  }
}

/** The listener's side of the authentication. Each connection has one attempt. */
export class DialerCheck {
  readonly #security: PeerSecurity;
  #state:
    | { readonly kind: "new" | "refused" }
    | { readonly kind: "challenged"; readonly nodeId: number; readonly proofs: Proofs }
    | { readonly kind: "proven"; readonly nodeId: number } = { kind: "new" };

  constructor(security: PeerSecurity) {
    this.#security = security;
  }

  /** @throws {DecodeError} if this is not the first message. */
  challenge(dialer: Party, listener: Party, tls: TlsSession | undefined): void {
    if (this.#state.kind !== "new") throw outOfOrder();
    this.#state = { kind: "challenged", nodeId: dialer.nodeId, proofs: new Proofs(this.#security.secrets, dialer, listener, tls) };
  }

  /** See `Proofs.answer`. @throws {DecodeError} unless the previous message was the challenge. */
  verify(proofs: readonly Uint8Array[]): Uint8Array | null {
    const state = this.#state;
    if (state.kind !== "challenged") throw outOfOrder();
    const answer = state.proofs.answer(proofs);
    this.#state = answer === null ? { kind: "refused" } : { kind: "proven", nodeId: state.nodeId };
    return answer;
  }

  /**
   * Returns why the dialer may not act as the node, or null.
   * @param host the node's host in the list of nodes, if it is there.
   * @param newHost the host that the dialer claims to have, or an empty text.
   * @param hosts returns the hosts of all nodes.
   */
  problemAs(
    nodeId: number,
    host: string | undefined,
    tls: TlsSession | undefined,
    newHost = "",
    hosts = (): readonly string[] => [],
  ): string | null {
    const node = nodeId < 0 ? "the new node" : `node ${nodeId}`;
    const state = this.#state;
    const isAccepted = state.kind === "proven" ? state.nodeId === nodeId : state.kind === "new" && !this.#security.requiresSecret;
    if (!isAccepted) return `${node} has not proved that it knows the cluster's secret. ${SAME_SECRET}`;
    const problem = certificateProblem(this.#security, node, host, tls);
    if (problem === null || newHost === "" || newHost === host) return problem;
    // Any client could claim the host in its own certificate. So the certificate must also show that it is meant for nodes.
    const isForNodes = this.#security.isSuperUser?.(tls!) || hosts().some((known) => namesHost(tls!, known));
    if (isForNodes) return certificateProblem(this.#security, node, newHost, tls);
    return `the certificate of ${node} names no host of the cluster, and its subject is not in "super.users". Add it there, or give all ` +
      'nodes the same "cluster.secret"';
  }
}

const outOfOrder = (): DecodeError => new DecodeError("request", "apiKey", "is not the next step of the authentication", 0);

const SAME_SECRET = 'Give all nodes the same "cluster.secret"';
export const WRONG_SECRET = `the two nodes have no secret in common, or a proxy between them ends TLS. ${SAME_SECRET}`;

/** Returns why the certificate of the other end is not that of the node, or null. Only the listener decides whether TLS is required. */
export function certificateProblem(
  { checksCertificates }: PeerSecurity,
  node: string,
  host: string | undefined,
  tls: TlsSession | undefined,
): string | null {
  if (!checksCertificates || tls === undefined) return null;
  if (host !== undefined && namesHost(tls, host)) return null;
  return `the certificate of ${node} does not have the node's host from the list of nodes as a subject alternative name. ` +
    `Issue one that has, or give all nodes the same "cluster.secret"`;
}

const namesHost = ({ peer }: TlsSession, host: string): boolean => peer?.altNames.some((name) => isNameOf(host, name)) === true;

/** Compares as RFC 9525 does: a wildcard stands for the first label of a host name, and never for a part of an IP address. */
function isNameOf(host: string, altName: string): boolean {
  const [wanted, name] = [host.toLowerCase().replace(/\.$/, ""), altName.toLowerCase()];
  if (wanted.includes(":")) return URL.canParse(`http://[${wanted}]`) && new URL(`http://[${wanted}]`).hostname === `[${name}]`;
  return name === wanted || (!/^[\d.]+$/.test(wanted) && name === wanted.replace(/^[^.]+\./, "*."));
}
