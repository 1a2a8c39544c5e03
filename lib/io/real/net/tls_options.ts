/** Converts TLS options to those of `node:tls`. Refuses options that the runtime would ignore. */
import { constants } from "node:crypto";
import { getCiphers, type SecureContextOptions } from "node:tls";
import { InvalidCredentials } from "../../errors.ts";
import type { TlsServer } from "../../tls/types.ts";
import { deno, isBun, runtimeName } from "../runtime.ts";

const SUITES_1_3 = ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"];
/** The suites of TLS 1.2 with forward secrecy and authenticated encryption. */
const SUITES_1_2 = ["AES128-GCM-SHA256", "AES256-GCM-SHA384", "CHACHA20-POLY1305"]
  .flatMap((cipher) => [`ECDHE-ECDSA-${cipher}`, `ECDHE-RSA-${cipher}`]);
/** The suites of TLS 1.2 that a list may name. */
const SUITE_1_2 = /^(?:(?:ECDHE-ECDSA|ECDHE-RSA|DHE-RSA|DHE-DSS)-)?(?:AES(?:128|256)(?:-GCM)?-SHA(?:256|384)?|CHACHA20-POLY1305)$/;

/** @throws {InvalidCredentials} */
export function contextOptions(options: Omit<TlsServer, "clientAuth">): SecureContextOptions {
  const { credentials: { identity, trusted }, versions = ["TLSv1.2", "TLSv1.3"], ciphers = [] } = options;
  const named = ciphers.length === 0 ? [...SUITES_1_3, ...SUITES_1_2] : ciphers.map(openSslName);
  const available = getCiphers();
  const modern = versions.includes("TLSv1.3") ? SUITES_1_3.filter((name) => named.includes(name)) : [];
  // Java's lists often include DHE, which needs parameters that are not set here.
  const older = versions.includes("TLSv1.2")
    ? named.filter((name) => !/^(?:TLS|DHE)/.test(name) && available.includes(name.toLowerCase()))
    : [];
  if (modern.length + older.length === 0) {
    throw new InvalidCredentials(`Cannot use the cipher suites "${ciphers}": none is available for the TLS versions "${versions}"`);
  }
  if (isBun || deno !== undefined) refuseSubset(modern, SUITES_1_3);
  if (deno !== undefined) refuseSubset(older, SUITES_1_2);
  return {
    ...identity === null ? {} : { cert: identity.certificate, key: identity.key },
    ...trusted.length === 0 ? {} : { ca: [...trusted] },
    // As in Java, a trusted certificate need not be a root.
    allowPartialTrustChain: true,
    minVersion: older.length > 0 ? "TLSv1.2" : "TLSv1.3",
    maxVersion: modern.length > 0 ? "TLSv1.3" : "TLSv1.2",
    ciphers: [...isBun ? [] : modern, ...older.length > 0 ? older : SUITES_1_2].join(":"),
    // Without tickets, each connection has its certificate verified against the current trust store.
    secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
  };
}

function refuseSubset(chosen: readonly string[], fixed: readonly string[]): void {
  const missing = fixed.filter((name) => !chosen.includes(name));
  if (chosen.length === 0 || missing.length === 0) return;
  throw new InvalidCredentials(
    `Cannot restrict the cipher suites: ${runtimeName} cannot turn off ${missing.join(", ")}. Add them to the list`,
  );
}

/** For example, Java's TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 is ECDHE-RSA-AES128-GCM-SHA256. */
function openSslName(name: string): string {
  if (SUITES_1_3.includes(name)) return name;
  const converted = name.replace(/^TLS_(?:RSA_)?|WITH_|CBC_|(?<=POLY1305)_SHA256/g, "").replace("AES_", "AES").replaceAll("_", "-");
  if (SUITE_1_2.test(converted)) return converted;
  throw new InvalidCredentials(`Cannot use the cipher suite "${name}": it is unknown or insecure. Remove it from the list`);
}
