/** An S3 server in this process, with the bucket "bucket". It checks checksums, but no signatures. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

export interface Received {
  readonly method: string;
  readonly url: URL;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export type Reply = (response: ServerResponse, request: Received) => unknown;

export const errorReply = (status: number, code: string, more = "", headers = {}): Reply => (response) =>
  response.writeHead(status, headers).end(`<Error><Code>${code}</Code>${more}</Error>`);

export class FakeS3 {
  /** The keys that a lifecycle rule has archived. */
  readonly archived = new Set<string>();
  readonly objects = new Map<string, Uint8Array>();
  readonly requests: Received[] = [];
  /** Replace the next replies. */
  readonly faults: Reply[] = [];
  /** Sees each request first, and returns a reply to replace the normal one. */
  intercept: (request: Received) => Reply | undefined | Promise<Reply | undefined> = () => undefined;
  readonly #server = createServer((message, response) => {
    const chunks: Buffer[] = [];
    message.on("data", (chunk) => chunks.push(chunk)).on("end", async () => {
      const url = new URL(message.url!, this.endpoint);
      const request = { method: message.method!, url, headers: message.headers, body: Buffer.concat(chunks) };
      this.requests.push(request);
      (await this.intercept(request) ?? this.faults.shift() ?? this.reply)(response, request);
    });
  });

  static async start(): Promise<FakeS3> {
    const s3 = new FakeS3();
    await once(s3.#server.listen(0, "127.0.0.1"), "listening");
    return s3;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  get env(): Readonly<Record<string, string>> {
    return { AWS_ENDPOINT_URL: this.endpoint, AWS_ACCESS_KEY_ID: "the-key-id", AWS_SECRET_ACCESS_KEY: "the-secret" };
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  readonly reply: Reply = (response, request) => {
    const { method, url, headers, body } = request;
    const fail = (status: number, code: string) => errorReply(status, code)(response, request);
    const [, bucket, ...path] = url.pathname.split("/").map(decodeURIComponent);
    const key = path.join("/");
    if (bucket !== "bucket") return fail(404, "NoSuchBucket");
    if (method !== "GET" && headers["content-md5"] !== createHash("md5").update(body).digest("base64")) return fail(400, "InvalidDigest");
    if (method === "PUT") {
      if (headers["if-none-match"] === "*" && this.objects.has(key)) return fail(412, "PreconditionFailed");
      this.objects.set(key, body);
      return response.writeHead(200, { etag: '"1"' }).end();
    }
    if (method === "POST") {
      const keys = [...body.toString().matchAll(/<Key>(.*?)<\/Key>/g)].map((match) => match[1]!.replaceAll("&#38;", "&"));
      if (keys.length === 0 || keys.length > 1_000) return fail(400, "MalformedXML");
      for (const one of keys) this.objects.delete(one);
      return response.end('<DeleteResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/"/>');
    }
    if (key === "") return response.end(this.#page(url.searchParams));
    const object = this.objects.get(key);
    if (object === undefined) return fail(404, "NoSuchKey");
    if (this.archived.has(key)) return fail(403, "InvalidObjectState");
    if (headers.range === undefined) return response.end(object);
    const [first, last] = headers.range.match(/\d+/g)!.map(Number) as [number, number];
    if (first >= object.length) return fail(416, "InvalidRange");
    const part = object.subarray(first, last + 1);
    response.writeHead(206, { "content-range": `bytes ${first}-${first + part.length - 1}/${object.length}` }).end(part);
  };

  #page(query: URLSearchParams): string {
    const after = atob(query.get("continuation-token") ?? "") || (query.get("start-after") ?? "");
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(query.get("prefix")!) && key > after).sort();
    const page = keys.slice(0, 1_000);
    const contents = page.map((key) =>
      `<Contents><Key>${key.replaceAll("&", "&amp;")}</Key><Size>${this.objects.get(key)!.length}</Size>` +
      `<StorageClass>${this.archived.has(key) ? "GLACIER" : "STANDARD"}</StorageClass></Contents>`
    );
    const next = keys.length > page.length ? `<NextContinuationToken>${btoa(page.at(-1)!)}</NextContinuationToken>` : "";
    return `<ListBucketResult><IsTruncated>${next !== ""}</IsTruncated>${next}${contents.join("")}</ListBucketResult>`;
  }
}
