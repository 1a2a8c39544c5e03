/** Sends signed requests to one S3 bucket, and repeats those that fail for a temporary reason. */
import { AwsV4Signer } from "aws4fetch";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { Deadline } from "../../deadline.ts";
import { IoFailed } from "../../errors.ts";
import { RunningCalls } from "../../objects/running_calls.ts";
import { nextTurn, sleep } from "../../turns.ts";
import { realRandom } from "../clock.ts";
import { isBun } from "../runtime.ts";
import type { Machine } from "./machine.ts";
import { CredentialSource } from "./s3_credentials.ts";
import { type Permission, Refusal, refusalOf, textOf, unreachable } from "./s3_errors.ts";

/** The longest waits before the retries of a request. */
const BACKOFF_MS = [100, 400, 1_600];
/** Takes about 2 ms. */
const HASH_STEP_BYTES = 1024 * 1024;
const ERROR_BYTES_MAX = 64 * 1024;
const REGION = /^[\w-]{1,64}$/;
const OPS = { "s3:PutObject": "write to", "s3:GetObject": "read from", "s3:ListBucket": "list", "s3:DeleteObject": "delete from" };

export interface S3Request<T> {
  readonly permission: Permission;
  readonly method: "GET" | "PUT" | "POST";
  /** The whole key. Absent for a request to the bucket. */
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** Reads a successful response. @param refusal explains an `Error` element in it. @throws {Refusal} */
  read(response: Response, refusal: (xml: string) => Refusal): Promise<T>;
  /** Returns the result if an error is an expected outcome. */
  expected?(status: number, code: string): T | undefined;
}

export class S3Client {
  readonly calls: RunningCalls;
  readonly #url: string;
  readonly #bucket: string;
  readonly #machine: Machine;
  /** Null for AWS. */
  readonly #endpoint: string | null;
  /** An option of `fetch` that only Bun has. */
  readonly #trust: { readonly tls?: { readonly ca: string } };
  readonly #credentials: CredentialSource;
  /** The key for each secret, day and region. It saves four of the five HMACs of a signature. */
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  #region: string;
  /** The time in the latest response minus the monotonic time. */
  #serverOffsetMs: number | null = null;

  /** @throws {IoFailed} if the environment is invalid. */
  constructor(url: string, bucket: string, machine: Machine) {
    const { env } = machine;
    const invalid = (reason: string) => new IoFailed("open", url, "EINVAL", { reason });
    this.calls = new RunningCalls(machine.deadlines, url);
    this.#url = url;
    this.#bucket = bucket;
    this.#machine = machine;
    this.#region = env["AWS_REGION"] || env["AWS_DEFAULT_REGION"] || "us-east-1";
    if (!REGION.test(this.#region)) throw invalid("AWS_REGION must be a name such as eu-west-1");
    const variable = env["AWS_ENDPOINT_URL_S3"] ? "AWS_ENDPOINT_URL_S3" : "AWS_ENDPOINT_URL";
    this.#endpoint = env[variable]?.trim().replace(/\/+$/, "") || null;
    if (this.#endpoint !== null && !(/^https?:\/\/[^@?#]+$/.test(this.#endpoint) && URL.canParse(this.#endpoint))) {
      throw invalid(`${variable} must be a URL such as https://HOST:PORT, without a user, a password or a query`);
    }
    try {
      this.#trust = isBun && env["AWS_CA_BUNDLE"] ? { tls: { ca: readFileSync(env["AWS_CA_BUNDLE"], "utf8") } } : {};
    } catch (error) {
      throw invalid(`AWS_CA_BUNDLE must name a readable file (${(error as NodeJS.ErrnoException).code})`);
    }
    this.#credentials = new CredentialSource(machine, this.#region, this.#trust.tls);
  }

  serverTime(): number | null {
    return this.#serverOffsetMs === null ? null : Math.floor(this.#serverOffsetMs + this.#machine.clock.mono());
  }

  async send<T>(request: S3Request<T>, deadline: Deadline): Promise<T> {
    const abort = new AbortController();
    try {
      return await this.calls.run(deadline, () => this.#repeat(request, deadline, abort.signal));
    } catch (error) {
      abort.abort();
      throw error instanceof Refusal ? new IoFailed(OPS[request.permission], this.#url, error.code, { reason: error.message }) : error;
    }
  }

  async #repeat<T>(request: S3Request<T>, deadline: Deadline, signal: AbortSignal): Promise<T> {
    const { clock, timers } = this.#machine;
    // The signature covers this header, but not the body.
    const headers = { ...request.headers, ...request.body === undefined ? {} : { "content-md5": await this.#md5(request.body) } };
    for (let attempt = 0;; attempt++) {
      try {
        return await this.#attempt(request, headers, signal);
      } catch (error) {
        const waitMs = (BACKOFF_MS[attempt] ?? Infinity) * (1 + realRandom.float()) / 2;
        if (!(error instanceof Refusal && error.isTemporary) || clock.mono() + waitMs >= deadline.at) throw error;
        await sleep(timers, waitMs);
      }
    }
  }

  async #attempt<T>(request: S3Request<T>, headers: Readonly<Record<string, string>>, signal: AbortSignal): Promise<T> {
    const { method, permission } = request;
    const credentials = await this.#credentials.get();
    const secrets = [credentials.sessionToken, credentials.secretAccessKey, credentials.accessKeyId].flatMap((one) => one || []);
    const [url, region] = [this.#urlOf(request), this.#region];
    const datetime = new Date(this.#machine.clock.wall()).toISOString().replace(/[:-]|\.\d+/g, "");
    const cache = this.#signingKeys;
    if (cache.size > 1) cache.clear();
    try {
      const signed = await new AwsV4Signer({ ...credentials, method, url, headers, service: "s3", region, datetime, cache }).sign();
      signed.headers.set("accept-encoding", "identity");
      const body = request.body as Uint8Array<ArrayBuffer> | undefined ?? null;
      // A redirect could pass the session token and the records to another server.
      const response = await fetch(url, { method, headers: signed.headers, body, signal, redirect: "manual", ...this.#trust });
      const serverMs = Date.parse(response.headers.get("date") ?? "");
      if (!Number.isNaN(serverMs)) this.#serverOffsetMs = serverMs - this.#machine.clock.mono();
      if (response.ok) return await request.read(response, (xml) => refusalOf(response.status, xml, permission, secrets));
      const xml = new TextDecoder().decode(await readPart(response, 0, ERROR_BYTES_MAX));
      const result = request.expected?.(response.status, textOf(xml, "Code"));
      if (result !== undefined) return result;
      const refusal = refusalOf(response.status, xml, permission, secrets);
      if (refusal.code === "EACCES" && /Token|AccessKey|Signature/.test(textOf(xml, "Code"))) this.#credentials.forget();
      const actual = response.headers.get("x-amz-bucket-region") ?? textOf(xml, "Region");
      if (refusal.code !== "EPROTO" || actual === region || !REGION.test(actual)) throw refusal;
      this.#region = actual;
      throw new Refusal("EPROTO", `the bucket is in another region. Set AWS_REGION=${actual}`, true);
    } catch (error) {
      throw error instanceof Refusal ? error : unreachable(new URL(url).origin, error as Error);
    }
  }

  #urlOf({ key, query = {} }: S3Request<unknown>): string {
    const aws = `s3.${this.#region}.amazonaws.com${this.#region.startsWith("cn-") ? ".cn" : ""}`;
    // The certificate of AWS does not cover a name with dots.
    const isHost = this.#endpoint === null && /^[a-z\d-]+$/.test(this.#bucket);
    const base = isHost ? `https://${this.#bucket}.${aws}` : `${this.#endpoint ?? `https://${aws}`}/${this.#bucket}`;
    const path = key === undefined ? "" : `/${key.split("/").map(encoded).join("/")}`;
    const search = Object.entries(query).map(([name, value]) => `${name}=${encoded(value)}`).join("&");
    return `${base}${path}${search === "" ? "" : "?"}${search}`;
  }

  async #md5(bytes: Uint8Array): Promise<string> {
    const hash = createHash("md5");
    for (let at = 0; at < bytes.length; at += HASH_STEP_BYTES) {
      if (at > 0) await nextTurn(this.#machine);
      hash.update(bytes.subarray(at, at + HASH_STEP_BYTES));
    }
    return hash.digest("base64");
  }
}

/** Encodes a text as the signature does. */
const encoded = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);

/** Returns at most `length` bytes of the body, from `position` on, and discards the rest. */
export async function readPart(response: Response, position: number, length: number): Promise<Uint8Array> {
  const { headers } = response;
  const bodyBytes = headers.has("content-encoding") || headers.has("transfer-encoding")
    ? NaN
    : Number(headers.get("content-length") ?? NaN);
  // The runtime collects a whole body outside the event loop, and with fewer copies.
  if (position === 0 && bodyBytes <= length) return new Uint8Array(await response.arrayBuffer());
  const parts: Uint8Array[] = [];
  const end = position + length;
  let at = 0;
  for await (const chunk of response.body ?? []) {
    if (at + chunk.length > position) parts.push(chunk.subarray(Math.max(0, position - at), end - at));
    at += chunk.length;
    // A body that is read to its end leaves the connection open for the next request.
    if (at > end) break;
  }
  const bytes = new Uint8Array(Math.max(0, Math.min(at, end) - position));
  parts.reduce((offset, part) => (bytes.set(part, offset), offset + part.length), 0);
  return bytes;
}
