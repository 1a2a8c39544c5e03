/** Reads the XML of S3, and turns its errors into advice. The texts of the server and the runtime can contain secrets. */
import { deno, isBun } from "../runtime.ts";

/** A request has failed. `S3Client` repeats it, or turns this into an `IoFailed`. */
export class Refusal extends Error {
  constructor(readonly code: string, reason: string, readonly isTemporary = false) {
    super(reason);
  }
}

export type Permission = "s3:PutObject" | "s3:GetObject" | "s3:ListBucket" | "s3:DeleteObject";

const ENTITIES: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/** Returns the content of each element with this name. The elements that we read have no attributes, and do not contain themselves. */
export const elementsOf = (xml: string, name: string): readonly string[] =>
  xml.split(`<${name}>`).slice(1).map((rest) => rest.split(`</${name}>`, 1)[0]!);

/** Returns the text of the first element with this name, or an empty text. */
export const textOf = (xml: string, name: string): string =>
  (elementsOf(xml, name)[0] ?? "").replace(
    /&(?:#(\d{1,5}|x[\da-f]{1,4})|(amp|lt|gt|quot|apos));/gi,
    (all, number?: string, entity?: string) => number === undefined ? ENTITIES[entity!] ?? all : String.fromCharCode(Number(`0${number}`)),
  );

const RENEW = "the session token is invalid or has expired. Renew the credentials, with AWS_SESSION_TOKEN";
const KNOWN: Readonly<Record<string, readonly [code: string, advice: string]>> = {
  NoSuchBucket: ["ENOENT", "the bucket does not exist. Create it, or check its name and AWS_ENDPOINT_URL"],
  InvalidAccessKeyId: ["EACCES", "the server does not know the access key. Check AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL"],
  SignatureDoesNotMatch: ["EACCES", "the secret key is wrong. Check AWS_SECRET_ACCESS_KEY"],
  ExpiredToken: ["EACCES", RENEW],
  InvalidToken: ["EACCES", RENEW],
  RequestTimeTooSkewed: ["EACCES", "the clock of this machine differs too much from that of the server. Set the clock"],
  InvalidObjectState: [
    "EPROTO",
    "objects are archived, but not lost. Remove the lifecycle rule that archives them, " +
    "restore them, and copy each onto itself with the storage class STANDARD",
  ],
};
/** Besides all errors of the server. A conflict means that another conditional write of the key is in progress. */
const TEMPORARY = ["SlowDown", "InternalError", "RequestTimeout", "BadDigest", "ConditionalRequestConflict", "OperationAborted"];

/** @param xml an `Error` element, or whatever else the server has sent. */
export function refusalOf(status: number, xml: string, permission: Permission, secrets: readonly string[]): Refusal {
  const clean = (text: string) =>
    secrets.reduce((rest, secret) => rest.replaceAll(secret, "***"), text).replace(/[\w+/=%]{40,}/g, "***").replace(/[^ -~]+/g, " ")
      .slice(0, 300);
  const [name, message] = [clean(textOf(xml, "Code")), clean(textOf(xml, "Message"))];
  const detail = name || `HTTP ${status}`;
  if (Object.hasOwn(KNOWN, name)) return new Refusal(KNOWN[name]![0], `${KNOWN[name]![1]} (${detail})`);
  const said = message === "" ? detail : `${detail}: ${message}`;
  if (status === 401 || status === 403 || name === "AccessDenied") {
    // Without the permission to list, S3 hides that a key is missing.
    const needed = /\bkms:\w+/.exec(message)?.[0] ?? (permission === "s3:GetObject" ? "s3:GetObject and s3:ListBucket" : permission);
    return new Refusal("EACCES", `access is denied. Allow ${needed} for these credentials (${said})`);
  }
  if (status >= 500 && status !== 501 || status === 429 || status === 408 || TEMPORARY.includes(name)) {
    return new Refusal("EAGAIN", `the server is busy or has failed. Check it if this continues (${said})`, true);
  }
  return new Refusal("EPROTO", `the server refuses the request. Check AWS_ENDPOINT_URL, AWS_REGION and the encryption (${said})`);
}

/** Explains an error of `fetch`. */
export function unreachable(origin: string, error: Error): Refusal {
  const cause = (error.cause ?? error) as NodeJS.ErrnoException;
  const detail = typeof cause.code === "string" ? cause.code : cause.name;
  if (!/cert|issuer|UNABLE_TO_VERIFY/i.test(`${detail} ${cause.message}`)) {
    return new Refusal("ECONNRESET", `the connection to ${origin} has failed. Check the network and AWS_ENDPOINT_URL (${detail})`, true);
  }
  const variable = isBun ? "AWS_CA_BUNDLE" : deno === undefined ? "NODE_EXTRA_CA_CERTS" : "DENO_CERT";
  return new Refusal("ETLS", `the certificate of ${origin} is not trusted. Name the file of its authority in ${variable} (${detail})`);
}
