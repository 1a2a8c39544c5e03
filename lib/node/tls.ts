/** The keys and certificates of a node's listeners. Loads them, logs their reloads, and knows when they expire. */
import type { CertificateFacts } from "../diagnosis/mod.ts";
import { ANONYMOUS, type ListenerTls } from "../broker/mod.ts";
import {
  ADMIN_LISTENER,
  adminProtocolOf,
  httpListenersOf,
  type Listener,
  nameMappingOf,
  type NodeSettings,
  parseCluster,
  peerSecurityOf,
  type SecurityProtocol,
  tlsOptionsOf,
  tlsSourcesOf,
  usesSasl,
  usesTls,
} from "../config/mod.ts";
import {
  type Deadline,
  InvalidCredentials,
  type Io,
  type TlsServer,
  type TlsSources,
  watchCredentials,
  type WatchedCredentials,
} from "../io/mod.ts";
import type { PeerSecurity } from "../peers/mod.ts";
import { logOf } from "../telemetry/mod.ts";

const log = logOf("node");

export class NodeTls {
  readonly #io: Io;
  readonly #config: NodeSettings;
  readonly #watched: { readonly listener: string; readonly files: WatchedCredentials; readonly refusal: () => string | null }[] = [];
  readonly #listeners = new Map<string, ListenerTls>();

  constructor(io: Io, config: NodeSettings) {
    this.#io = io;
    this.#config = config;
  }

  /** Loads the stores of all listeners that use TLS: for Kafka clients, HTTP and other nodes. @throws {InvalidCredentials} */
  async load(listeners: readonly Listener[], deadline: Deadline): Promise<void> {
    const { values } = this.#config;
    const admin = httpListenersOf(values).size === 0 ? [] : [{ name: ADMIN_LISTENER, securityProtocol: adminProtocolOf(values) }];
    const cluster = parseCluster(values);
    const peers = cluster.ok && cluster.value !== null ? peerSecurityOf(this.#config).tls : null;
    for (const { name, securityProtocol } of [...listeners, ...admin, ...peers === null ? [] : [peers]]) {
      if (!usesTls(securityProtocol) || this.#listeners.has(name)) continue;
      try {
        this.#listeners.set(name, await this.#open(name, securityProtocol, deadline));
      } catch (error) {
        if (!(error instanceof InvalidCredentials)) throw error;
        throw new InvalidCredentials(`${error.message} (in the "ssl.*" settings of listener "${name}")`);
      }
    }
  }

  /** Returns undefined for a listener without TLS. */
  of(listener: string): ListenerTls | undefined {
    return this.#listeners.get(listener);
  }

  /** Returns the protection of the connections between nodes. Call this after `load`. */
  ofPeers(): PeerSecurity {
    const { peerSecretStage, peerTlsStage } = this.#config.values;
    const { tls, secrets, checksCertificates } = peerSecurityOf(this.#config);
    const provesSecret = secrets.length > 0 && peerSecretStage !== "accept";
    const plain = { secrets, provesSecret, requiresSecret: provesSecret && peerSecretStage === "require", checksCertificates };
    if (tls === null) return plain;
    const { server, principalOf } = this.#listeners.get(tls.name)!;
    const superUsers = this.#config.values.superUsers.split(";").map((name) => name.trim()).filter((name) => name !== ANONYMOUS);
    const verify = this.#config.ofListener(tls.name).sslEndpointIdentificationAlgorithm === "" ? "chain" : "host";
    const options = {
      ...server,
      verify,
      allowsPlaintext: peerTlsStage !== "require",
      get credentials() {
        return server.credentials;
      },
    } as const;
    const isSuperUser: PeerSecurity["isSuperUser"] = (session) => superUsers.some((name) => name === principalOf(session));
    return { ...plain, isSuperUser, listen: options, ...peerTlsStage !== "accept" && { dial: options } };
  }

  /** Loads credentials and reloads them until `close`. They appear in the metrics and in the diagnosis. @throws {InvalidCredentials} */
  async watch(listener: string, sources: TlsSources, deadline: Deadline): Promise<WatchedCredentials> {
    let refusal: InvalidCredentials | null = null;
    const warn = () => files.warning !== null && log("warn", "The certificate chain may be incomplete", { listener, cause: files.warning });
    const files: WatchedCredentials = await watchCredentials(this.#io, sources, deadline, (result) => {
      refusal = result;
      if (result !== null) {
        return log("error", "Refused changed TLS files: the previous ones stay in use", { listener, cause: result.message });
      }
      log("info", "Reloaded the TLS files", { listener, expires: new Date(files.expiresAt).toISOString() });
      warn();
    });
    warn();
    this.#watched.push({ listener, files, refusal: () => refusal?.message ?? null });
    return files;
  }

  certificates(): readonly CertificateFacts[] {
    return this.#watched.map(({ listener, files, refusal }) => ({ listener, expiresAtMs: files.expiresAt, refusal: refusal() }));
  }

  close(): void {
    for (const { files } of this.#watched) files.close();
  }

  async #open(name: string, protocol: SecurityProtocol, deadline: Deadline): Promise<ListenerTls> {
    const support = this.#io.net.tls;
    if (support === undefined) throw new InvalidCredentials("Cannot serve TLS: this network has no TLS");
    const values = this.#config.ofListener(name);
    const nameOf = await nameMappingOf(values.sslPrincipalMappingRules).catch((error: Error) => {
      throw new InvalidCredentials(`Invalid "ssl.principal.mapping.rules": ${error.message}`);
    });
    const files = await this.watch(name, tlsSourcesOf(values), deadline);
    // As in Kafka, the general setting does not apply to listeners with SASL (KIP-684).
    const isAsked = !usesSasl(protocol) || this.#config.isSetForListener(name, "ssl.client.auth");
    const server: TlsServer = {
      ...tlsOptionsOf(values),
      clientAuth: isAsked ? values.sslClientAuth.toLowerCase() as TlsServer["clientAuth"] : "none",
      get credentials() {
        return files.credentials;
      },
    };
    await support.check(server);
    return {
      server,
      principalOf({ peer }) {
        if (peer === null || usesSasl(protocol)) return ANONYMOUS;
        const user = nameOf(peer.subject);
        return user ? `User:${user}` : null;
      },
    };
  }
}

/** Loads the stores as a start does, and returns the reason why the start would fail. For `serve --check`. */
export async function tlsProblems(
  io: Io,
  config: NodeSettings,
  listeners: readonly Listener[],
  deadline: Deadline,
): Promise<readonly string[]> {
  const tls = new NodeTls(io, config);
  try {
    await tls.load(listeners, deadline);
    return [];
  } catch (error) {
    if (error instanceof InvalidCredentials) return [error.message];
    throw error;
  } finally {
    tls.close();
  }
}
