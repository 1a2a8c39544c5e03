/** Reads keys and certificates in PEM format (RFC 7468). */
import type { StoreEntries } from "./types.ts";

const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END \1-----/gs;

/** Also accepts text on one line, as in properties files and environment variables: with spaces or `\n` instead of line breaks. */
export function readPem(text: string): StoreEntries {
  const blocks = [...text.matchAll(BLOCK)];
  if (blocks.length !== text.split("-----BEGIN ").length - 1) throw new Error("a PEM block has no END line");
  const keys: StoreEntries["keys"][number][] = [];
  const certificates: Uint8Array[] = [];
  for (const [, label = "", body = ""] of blocks) {
    if (body.includes("Proc-Type:")) throw new Error("the key has OpenSSL's old encryption. Convert it with openssl pkcs8 -topk8");
    const base64 = body.replace(/\\[nr]|[\s\\]/g, "");
    const der = Buffer.from(base64, "base64");
    if (label === "CERTIFICATE") certificates.push(der);
    else if (label === "ENCRYPTED PRIVATE KEY") keys.push(async (password) => (await import("./pkcs12.ts")).decryptKey(der, password));
    else if (label === "PRIVATE KEY") keys.push(() => der);
    else if (label.endsWith("PRIVATE KEY")) {
      keys.push(() => `-----BEGIN ${label}-----\n${base64.replace(/.{1,64}/g, "$&\n")}-----END ${label}-----\n`);
    } else if (label === "X509 CRL") throw new Error("revocation lists are not supported. Remove the list, and deny the user with an ACL");
  }
  return { keys, certificates, trusted: certificates };
}
