/** Loads keys and certificates, and loads them again when their files change. The parsers are loaded on first use. */
import type { Deadline } from "../deadline.ts";
import { InvalidCredentials, stopIfBroken } from "../errors.ts";
import type { Io } from "../io.ts";
import type { Timer } from "../time.ts";
import type { CertificateRequest } from "./issue.ts";
import type { KeySource, StoreFile, TlsCredentials, TlsSources } from "./types.ts";

/**
 * Interval at which the files are read. File events are unreliable for the places where certificates are kept: mounted secrets, links and
 * network file systems (decision 45).
 */
export const CHECK_INTERVAL_MS = 1_000;
/** Number of checks after which refused files are tried and reported again. A certificate may have become valid meanwhile. */
const RETRY_CHECKS = 300;
const READ_MS = 10_000;

export interface WatchedCredentials {
  /** The latest valid credentials. */
  readonly credentials: TlsCredentials;
  /** Milliseconds since 1970 at which the certificate chain, or the last trusted certificate, expires. Infinity without certificates. */
  readonly expiresAt: number;
  /** A problem of the latest credentials that may make the other end refuse them. */
  readonly warning: string | null;
  close(): void;
}

/** Reads the machine's files, even if `io.disk` is in memory. @throws {InvalidCredentials} */
export async function loadCredentials(io: Pick<Io, "net" | "clock">, sources: TlsSources, deadline: Deadline): Promise<TlsCredentials> {
  return (await parse(io, sources, await read(io, sources, deadline))).credentials;
}

/**
 * Loads credentials, and keeps them up to date. Changed files are loaded once they are the same in two checks, because a key and its
 * certificate are written one after the other.
 * @param onReload called with null after a reload, or with the reason why the old credentials stay.
 * @throws {InvalidCredentials}
 */
export async function watchCredentials(
  io: Io,
  sources: TlsSources,
  deadline: Deadline,
  onReload: (refusal: InvalidCredentials | null) => void,
): Promise<WatchedCredentials> {
  const first = await read(io, sources, deadline);
  const watched = { ...await parse(io, sources, first), close };
  let seen = contentOf(first);
  let loaded: string | null = seen;
  let unchangedChecks = 0;
  let timer: Timer | null = null;
  let isClosed = false;

  async function check(): Promise<void> {
    const stores = await read(io, sources, io.deadlines.in("tls.reload", READ_MS)).catch(asRefusal);
    const content = stores instanceof InvalidCredentials ? stores.message : contentOf(stores);
    unchangedChecks = content === seen ? unchangedChecks + 1 : 0;
    seen = content;
    const isCurrent = content === loaded && io.clock.wall() < watched.renewAt;
    if (isCurrent || unchangedChecks % RETRY_CHECKS !== 1) return;
    loaded = null; // After a refusal, restoring the previous files counts as a reload.
    const result = stores instanceof InvalidCredentials ? stores : await parse(io, sources, stores).catch(asRefusal);
    if (isClosed) return;
    if (result instanceof InvalidCredentials) return onReload(result);
    Object.assign(watched, result);
    loaded = content;
    onReload(null);
  }
  function asRefusal(error: unknown): InvalidCredentials {
    stopIfBroken(io, error);
    return error instanceof InvalidCredentials ? error : new InvalidCredentials(`Cannot load the TLS files: ${error}`);
  }
  function schedule(): void {
    if (!isClosed) timer = io.timers.after(CHECK_INTERVAL_MS, () => void check().finally(schedule), false);
  }
  function close(): void {
    isClosed = true;
    timer?.cancel();
  }

  if ([...sources.keyStore, ...sources.trustStore].some((source) => "path" in source)) schedule();
  return watched;
}

/** Returns the certificate and key of a new certificate authority. */
export async function createAuthority({ clock }: Pick<Io, "clock">, name: string): Promise<Identity> {
  return (await import("./issue.ts")).createAuthority(name, clock.wall());
}

/** Returns a certificate for servers and clients, with a new key. */
export async function issueCertificate({ clock }: Pick<Io, "clock">, authority: Identity, request: CertificateRequest): Promise<Identity> {
  return (await import("./issue.ts")).issueCertificate(authority, request, clock.wall());
}

type Identity = NonNullable<TlsCredentials["identity"]>;
type Stores = readonly [keyStore: readonly StoreFile[], trustStore: readonly StoreFile[]];

const contentOf = (stores: Stores): string => stores.flat().map(({ bytes }) => bytes.toBase64()).join();

function read({ net }: Pick<Io, "net">, { keyStore, trustStore }: TlsSources, deadline: Deadline): Promise<Stores> {
  const all = (kind: string, sources: readonly KeySource[]) =>
    Promise.all(sources.map(async (source): Promise<StoreFile> => {
      if ("content" in source) {
        const { content } = source;
        return { name: `the inline ${kind}`, bytes: typeof content === "string" ? new TextEncoder().encode(content) : content };
      }
      const name = `${kind} "${source.path}"`;
      if (net.tls === undefined) throw new InvalidCredentials(`Cannot read ${name}: this network has no TLS`);
      const bytes = await net.tls.readFile(source.path, deadline).catch((error: Error) => {
        throw new InvalidCredentials(`Cannot read ${name}: ${error.message}`);
      });
      return { name, bytes };
    }));
  return Promise.all([all("key store", keyStore), all("trust store", trustStore)]);
}

async function parse({ clock }: Pick<Io, "clock">, sources: TlsSources, [keyStore, trustStore]: Stores) {
  return await (await import("./validate.ts")).credentialsOf(keyStore, trustStore, sources, clock.wall());
}
