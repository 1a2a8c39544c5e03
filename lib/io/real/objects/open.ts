/** Opens the object store that a URL names. Loaded on first use. */
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { IoFailed } from "../../errors.ts";
import type { ObjectStore, ObjectStoreOptions } from "../../objects/types.ts";
import { DirectoryStore } from "./directory.ts";
import type { Machine } from "./machine.ts";

const S3_URL = /^s3:\/\/([\w.-]+)(?:\/([^\s?#]*))?$/;

export async function openObjectStore({ url, encryption }: ObjectStoreOptions, machine: Machine): Promise<ObjectStore> {
  // An invalid URL may contain a password or a signature.
  const refuse = (reason: string) => new IoFailed("open", url.replace(/\/\/.*@/s, "//").replace(/[?#].*/s, ""), "EINVAL", { reason });
  if (url.startsWith("file:///")) {
    if (encryption !== undefined) throw refuse("a directory has no server-side encryption. Remove the setting, and encrypt the disk");
    if (/[?#]|%(?![\da-f]{2})|%2f|%00/i.test(url)) throw refuse('write "?" as %3F, "#" as %23 and "%" as %25');
    return new DirectoryStore(url.replace(/(?<=[^/])\/+$/, ""), resolve(fileURLToPath(url)), machine);
  }
  const [, bucket, path = ""] = S3_URL.exec(url) ?? [];
  const folders = path.split("/").filter((folder) => folder !== "");
  if (bucket === undefined || [bucket, ...folders].some((name) => name === "." || name === "..")) {
    throw refuse("use s3://NAME/PREFIX or file:///DIRECTORY. Credentials and the server belong in the AWS_* environment variables");
  }
  if (encryption?.kmsKeyId !== undefined && encryption.algorithm !== "aws:kms") throw refuse("a KMS key needs the encryption aws:kms");
  const { S3Store } = await import("./s3.ts");
  return new S3Store(bucket, folders, encryption, machine);
}
