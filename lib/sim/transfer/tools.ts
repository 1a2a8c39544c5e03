/** Runs the mirror, or backups and restores, as the command line does. */
import { type ClientOptions, openCluster } from "../../client/mod.ts";
import { BackupDirectory, createBackup, Mirror, restoreBackup, TransferFailed, verifyBackup } from "../../transfer/mod.ts";
import type { Client } from "../workloads/client.ts";
import { TOPIC } from "./content.ts";
import { OTHER_TOPIC, unlessFailed } from "./source_changes.ts";

const DIRECTORY = "backups";
const ROUND_MS = 5_000;
const ROUNDS_MAX = 4;

/** `failed`: a cluster was not available. Otherwise the text says why the tool refuses the target's topic. */
export type Result = "complete" | "failed" | { readonly refusal: string };

export interface Tool {
  /** Copies while the source changes. */
  follow(): Promise<void>;
  /** Copies everything. */
  complete(): Promise<Result>;
  /** Returns a problem of the tool's own files, or null. @param topicIds the topics that had records in a complete copy. */
  check(topicIds: ReadonlySet<string>): Promise<string | null>;
}

export function mirrorTool({ io, draws }: Client, from: ClientOptions, to: ClientOptions): Tool {
  const [source, target] = [openCluster(io, from), openCluster(io, to)];
  const start = () => new Mirror(io, source, target, { topics: [], excluded: [OTHER_TOPIC], replicationFactor: null });
  let mirror = start();
  return {
    async follow() {
      if (draws.chance(0.1)) mirror = start();
      await mirror.round(draws.chance(0.5), ROUND_MS);
    },
    async complete() {
      // As with --once, a new process finishes the copy.
      mirror = start();
      for (let rounds = 0; rounds < ROUNDS_MAX; rounds++) {
        const { failures, problems, isCaughtUp } = await mirror.round(true, ROUND_MS);
        const refusal = failures[0] ?? problems.find((text) => text.startsWith("The target lacks"));
        if (refusal !== undefined) return { refusal };
        if (isCaughtUp) return "complete";
      }
      return "failed";
    },
    check: () => Promise.resolve(null),
  };
}

export function backupTool({ io, draws, context }: Client, from: ClientOptions, to: ClientOptions): Tool {
  const [source, target] = [openCluster(io, from), openCluster(io, to)];
  const task = { io, directory: DIRECTORY, signal: new AbortController().signal, onProgress() {} };
  const backUp = async (topics: readonly string[]): Promise<boolean> => {
    const options = { topics, isFull: draws.chance(0.1), keep: 1 + draws.below(2) };
    const summary = await unlessFailed(createBackup(task, source, options)).catch((error: unknown) => {
      if (error instanceof TransferFailed && error.message.startsWith("Cannot back up")) return null;
      throw error;
    });
    if (summary !== null) context.count("backups");
    return summary !== null;
  };
  const restore = async (): Promise<Result> => {
    const onExpired = (loss: string) => Promise.reject(new Error(`The source keeps its records, but: ${loss}`));
    try {
      const summary = await unlessFailed(restoreBackup(task, target, { number: null, topics: [], replicationFactor: null, onExpired }));
      return summary === null ? "failed" : "complete";
    } catch (error) {
      if (!(error instanceof TransferFailed)) throw error;
      return error.message.includes("Run the restore again") ? "failed" : { refusal: error.message };
    }
  };
  return {
    follow: async () => void await backUp(draws.pick([[], [], [TOPIC], [OTHER_TOPIC]])),
    async complete() {
      if (!await backUp(draws.pick([[], [TOPIC]]))) return "failed";
      for (let count = draws.below(3); count > 0; count--) await backUp([OTHER_TOPIC]);
      return await restore();
    },
    async check(topicIds) {
      const { manifests, damaged } = await (await BackupDirectory.open(io, DIRECTORY)).catalog();
      if (damaged.length > 0) return `copy: the manifest of backup ${damaged[0]} is damaged`;
      for (const { number } of manifests) await verifyBackup(task, number);
      const stored = manifests.flatMap(({ topics }) => topics).filter(({ partitions }) => partitions.some(({ files }) => files.length > 0));
      const lost = [...topicIds].find((id) => !stored.some(({ topicId }) => topicId === id));
      return lost === undefined ? null : `copy: pruning has removed the last backup of topic ${lost}`;
    },
  };
}
