/** The steps of the start that concern the bucket (decision 85). A node without one does not load its code. */
import type { KafkaServer, Services } from "../broker/mod.ts";
import type { BucketLimits, NodeBucket } from "../bucket/mod.ts";
import type { BrokerSettings } from "../config/mod.ts";
import type { NodeController } from "../controller/mod.ts";
import { DeadlineExceeded, type Io, IoFailed, sleep } from "../io/mod.ts";
import { hasTieredPartitions, isProtectedTopic, type MetadataImage, type TopicImage } from "../state/mod.ts";
import { logOf } from "../telemetry/mod.ts";
import { SettingsRefused, type StartAttempt } from "./start_attempt.ts";

/** Time for which a start repeats its check after temporary failures of the store, and the pause in between. */
const CHECK_MS = 30_000;
const RETRY_MS = 1_500;
/** The largest difference between two clocks that S3 accepts. */
const CLOCK_SKEW_MS = 900_000;
const TEMPORARY_CODES = ["EAGAIN", "ECONNRESET", "ECONNREFUSED", "EIO"];

const log = logOf("node");

interface Start {
  readonly io: Io;
  readonly settings: BrokerSettings;
  readonly tuning?: { readonly bucket?: Partial<BucketLimits> };
}

interface OpenedBucket {
  /** Has a clock whose `expiryTime` stays near the time of the store. */
  readonly io: Io;
  /** Returns null if the node has no bucket. */
  createBucket(services: Services): NodeBucket | null;
}

/** @throws {SettingsRefused} */
export async function openBucket({ io, settings, tuning }: Start): Promise<OpenedBucket> {
  const { bucketUrl: url, bucketEncryption: algorithm, bucketKmsKeyId: kmsKeyId } = settings;
  if (url === "") return { io, createBucket: () => null };
  const encryption = { algorithm: algorithm as "AES256" | "aws:kms", ...kmsKeyId !== "" && { kmsKeyId } };
  const objects = await io.openObjectStore({ url, ...algorithm !== "default" && { encryption } }).catch(refuse);
  const { NodeBucket } = await import("../bucket/mod.ts");
  const latest = () => (objects.serverTime?.() ?? Infinity) + CLOCK_SKEW_MS;
  const clock = { mono: () => io.clock.mono(), wall: () => io.clock.wall(), latest };
  return { io: { ...io, clock }, createBucket: (services) => new NodeBucket(services, objects, tuning?.bucket ?? {}) };
}

export function mayBeginTiering({ bucketUrl }: BrokerSettings, image: MetadataImage, { name }: TopicImage): boolean {
  const writesToBucket = bucketUrl !== "" && image.bucket?.isReadOnly === false;
  return writesToBucket && !isProtectedTopic(name);
}

/** Call this before the node listens for clients. @throws {SettingsRefused} */
export async function checkBucket(attempt: StartAttempt, bucket: NodeBucket | null, controller: NodeController, server: KafkaServer) {
  if (bucket !== null) {
    attempt.onFailure(() => bucket.close());
    await checkPatiently(attempt, bucket).catch(refuse);
    attempt.renewDeadline();
  }
  const restored = controller.image.bucket;
  const tiered = bucket === null && restored !== null ? controller.image.topics.values().find(hasTieredPartitions) : undefined;
  if (tiered !== undefined) {
    throw new SettingsRefused(
      `Cannot start: old records of "${tiered.name}" are only in the bucket. ` +
        `Start with "--bucket ${restored!.url} --restore-copy", which only reads it. ` +
        "Leave out --restore-copy if these are the original disks of the cluster, and no clone or snapshot",
    );
  }
  if (restored?.isRestoring !== true) return;
  if (restored.url !== bucket?.health.url) {
    throw new SettingsRefused(`Cannot start: the cluster has not finished its restore. Start with "--bucket ${restored.url}"`);
  }
  server.startRefusal = "the cluster is being restored from its bucket";
}

async function checkPatiently(attempt: StartAttempt, bucket: NodeBucket): Promise<void> {
  const { clock, timers } = bucket.services.io;
  for (const endsAt = clock.mono() + CHECK_MS;;) {
    try {
      return await attempt.unlessInterrupted(bucket.check());
    } catch (error) {
      const isTemporary = isTimeout(error) || error instanceof IoFailed && TEMPORARY_CODES.includes(error.code);
      if (!isTemporary || clock.mono() >= endsAt) throw error;
      log("warn", "Cannot check the bucket. Trying again", { cause: error.message });
    }
    await attempt.unlessInterrupted(sleep(timers, RETRY_MS));
  }
}

const isTimeout = (error: unknown): error is DeadlineExceeded => error instanceof DeadlineExceeded && error.op === "bucket.request";

/** Begins to copy the cluster, or waits until it is restored. Call this when the broker has registered. @throws {SettingsRefused} */
export async function startBucket(attempt: StartAttempt, bucket: NodeBucket | null, server: KafkaServer): Promise<void> {
  if (bucket === null) return;
  await attempt.unlessInterrupted(bucket.start()).catch(refuse);
  attempt.renewDeadline();
  server.startRefusal = null;
}

function refuse(error: unknown): never {
  const isOfBucket = error instanceof IoFailed || error instanceof Error && error.name === "BucketUnusable";
  if (isOfBucket) throw new SettingsRefused(error.message, { cause: error });
  if (!isTimeout(error)) throw error;
  throw new SettingsRefused(`The bucket does not respond: ${error.message}. Check its address and the network`, { cause: error });
}
