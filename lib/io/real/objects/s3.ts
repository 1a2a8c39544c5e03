/** An object store under a prefix of an S3 bucket. Uses PutObject, GetObject, ListObjectsV2 and DeleteObjects. Loaded on first use. */
import type { Deadline } from "../../deadline.ts";
import type { ObjectStore, ObjectStoreOptions, StoredObject } from "../../objects/types.ts";
import { checkKeys, isKey, KEYS_MAX, OBJECT_BYTES_MAX } from "./keys.ts";
import type { Machine } from "./machine.ts";
import { readPart, S3Client } from "./s3_client.ts";
import { elementsOf, Refusal, textOf } from "./s3_errors.ts";

/** Enough for a page of the longest keys. */
const XML_BYTES_MAX = 8 * 1024 * 1024;
const ARCHIVES = ["GLACIER", "DEEP_ARCHIVE"];
const NOT_S3 = "the response is not that of an S3 server. Check AWS_ENDPOINT_URL";

export class S3Store implements ObjectStore {
  readonly url: string;
  /** Empty, or ends with a slash. */
  readonly #prefix: string;
  readonly #encryption: Readonly<Record<string, string>>;
  readonly #client: S3Client;
  readonly #machine: Machine;

  constructor(bucket: string, folders: readonly string[], encryption: ObjectStoreOptions["encryption"], machine: Machine) {
    this.url = `s3://${[bucket, ...folders].join("/")}`;
    this.#prefix = folders.map((folder) => `${folder}/`).join("");
    this.#encryption = {
      ...encryption && { "x-amz-server-side-encryption": encryption.algorithm },
      ...encryption?.kmsKeyId && { "x-amz-server-side-encryption-aws-kms-key-id": encryption.kmsKeyId },
    };
    this.#client = new S3Client(this.url, bucket, machine);
    this.#machine = machine;
  }

  async put(key: string, bytes: Uint8Array, deadline: Deadline): Promise<void> {
    await this.#write(key, bytes, deadline, false);
  }

  create(key: string, bytes: Uint8Array, deadline: Deadline): Promise<boolean> {
    return this.#write(key, bytes, deadline, true);
  }

  serverTime(): number | null {
    return this.#client.serverTime();
  }

  close(): void {
    this.#client.calls.close();
  }

  async #write(key: string, body: Uint8Array, deadline: Deadline, isConditional: boolean): Promise<boolean> {
    checkKeys(this.url, [key]);
    return await this.#client.send<boolean>({
      permission: "s3:PutObject",
      method: "PUT",
      key: this.#prefix + key,
      headers: { "content-type": "application/octet-stream", ...this.#encryption, ...isConditional && { "if-none-match": "*" } },
      body,
      async read(response) {
        await readPart(response, 0, 0);
        if (!response.headers.has("etag")) throw new Refusal("EPROTO", NOT_S3);
        return true;
      },
      expected: (status) => isConditional && status === 412 ? false : undefined,
    }, deadline);
  }

  async get(key: string, deadline: Deadline, range?: { readonly position: number; readonly bytes: number }): Promise<Uint8Array | null> {
    checkKeys(this.url, [key]);
    const { position, bytes: wanted } = range ?? { position: 0, bytes: Infinity };
    const found = await this.#client.send<Uint8Array | null>({
      permission: "s3:GetObject",
      method: "GET",
      key: this.#prefix + key,
      headers: range === undefined ? {} : { range: `bytes=${position}-${position + Math.max(1, wanted) - 1}` },
      async read(response) {
        // Some servers ignore the range, and others send the range with the status 200.
        const start = Number(/^bytes (\d+)-/.exec(response.headers.get("content-range") ?? "")?.[1] ?? (response.status === 200 ? 0 : NaN));
        if (!(start <= position)) throw new Refusal("EPROTO", NOT_S3);
        const bytes = await readPart(response, position - start, Math.min(wanted, OBJECT_BYTES_MAX + 1));
        if (bytes.length > OBJECT_BYTES_MAX) throw new Refusal("EFBIG", `"${key}" is too large for an object of Barnabas. Remove it`);
        return bytes;
      },
      expected: (status, code) => code === "NoSuchKey" ? null : status === 416 ? new Uint8Array() : undefined,
    }, deadline);
    this.#machine.received(found?.length ?? 0);
    return found;
  }

  async list(prefix: string, after: string, deadline: Deadline): ReturnType<ObjectStore["list"]> {
    let from: Readonly<Record<string, string>> = after === "" ? {} : { "start-after": this.#prefix + after };
    // A page can be empty although more follow.
    for (;;) {
      const query = { "list-type": "2", "max-keys": `${KEYS_MAX}`, prefix: this.#prefix + prefix, ...from };
      const page = await this.#client.send({
        permission: "s3:ListBucket",
        method: "GET",
        query,
        read: async (response) => this.#pageOf(await readXml(response, "ListBucketResult"), prefix, after),
      }, deadline);
      if (page.objects.length > 0 || !page.hasMore) return { objects: page.objects, hasMore: page.hasMore };
      from = { "continuation-token": page.token };
    }
  }

  #pageOf(xml: string, prefix: string, after: string) {
    const objects = elementsOf(xml, "Contents").flatMap((entry): StoredObject[] => {
      const name = textOf(entry, "Key");
      const key = name.slice(this.#prefix.length);
      if (!name.startsWith(this.#prefix + prefix) || !isKey(key)) return [];
      return [{ key, bytes: Number(textOf(entry, "Size")), ...ARCHIVES.includes(textOf(entry, "StorageClass")) && { isArchived: true } }];
    });
    const [hasMore, token] = [textOf(xml, "IsTruncated") === "true", textOf(xml, "NextContinuationToken")];
    // The next page starts after the last key, so another order would hide objects or never end.
    if (objects.some(({ key }, at) => key <= (objects[at - 1]?.key ?? after)) || hasMore && objects.length === 0 && token === "") {
      throw new Refusal("EPROTO", "the server does not list keys in order. Use a general purpose bucket, or another server");
    }
    return { objects, hasMore, token };
  }

  async delete(keys: readonly string[], deadline: Deadline): Promise<void> {
    checkKeys(this.url, keys);
    const prefix = this.#prefix.replace(/[&<>]/g, (sign) => `&#${sign.charCodeAt(0)};`);
    for (let at = 0; at < keys.length; at += KEYS_MAX) {
      const objects = keys.slice(at, at + KEYS_MAX).map((key) => `<Object><Key>${prefix}${key}</Key></Object>`).join("");
      await this.#client.send({
        permission: "s3:DeleteObject",
        method: "POST",
        query: { delete: "" },
        headers: { "content-type": "application/xml" },
        body: new TextEncoder().encode(`<Delete xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Quiet>true</Quiet>${objects}</Delete>`),
        async read(response, refusal) {
          const failed = elementsOf(await readXml(response, "DeleteResult"), "Error").find((one) => textOf(one, "Code") !== "NoSuchKey");
          if (failed !== undefined) throw refusal(failed);
        },
      }, deadline);
    }
  }
}

/** @throws {Refusal} unless the response has the whole element `root`. A part of a listing would look like a complete one. */
async function readXml(response: Response, root: string): Promise<string> {
  const xml = new TextDecoder().decode(await readPart(response, 0, XML_BYTES_MAX));
  if (!new RegExp(`</${root}>|<${root}[^<>]*/>`).test(xml)) throw new Refusal("EPROTO", NOT_S3, true);
  return xml;
}
