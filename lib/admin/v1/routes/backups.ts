/**
 * Creates, verifies and restores backups below the directory `backup.dir` of this node. Callers choose only a name, never a path. A node runs
 * one job at a time, and remembers the latest one until it stops.
 */
import { z } from "@hono/zod-openapi";
import type { Caller } from "../../../broker/mod.ts";
import {
  BackupDirectory,
  type BackupResult,
  type BackupTask,
  createBackup,
  KEEP_DEFAULT,
  restoreBackup,
  summaryOf,
  TransferFailed,
  type TransferProgress,
  verifyBackup,
} from "../../../transfer/mod.ts";
import { IoFailed, stopIfBroken } from "../../../io/mod.ts";
import { logOf } from "../../../telemetry/mod.ts";
import { localCluster } from "../../backup/local_cluster.ts";
import type { AdminContext } from "../../context.ts";
import { problemOf } from "../../problem.ts";
import { onCluster } from "../access.ts";
import type { Api } from "../operation.ts";
import { nextCursor, pageByText, pageQuery } from "../paging.ts";
import { count, field, flag, orNull, text, topicName } from "../params.ts";
import { Refused } from "../status.ts";

const tag = "backups";
const NAME = /^\w[\w.-]{0,99}$/;
const KEEP_MAX = 1_000;
const log = logOf("admin");

const name = field(z.string().regex(NAME, "up to 100 letters, digits, dots, hyphens and underscores"), "Folder in `backup.dir`", "daily");
const action = field(z.enum(["backup", "verify", "restore"]), "What the job does", "backup");

const Summary = z.object({
  number: count("Number of the backup in its folder", 1),
  createdAtMs: count("Start of the backup, in milliseconds since 1970", 1767225600000),
  scope: field(z.enum(["cluster", "topics", "remainder"]), "`remainder`: a pruned backup, with only what later ones lack", "cluster"),
  topicCount: count("Number of topics"),
  recordCount: count("Number of records", 1042),
  bytes: count("Size of the records", 65536),
  groupCount: count("Number of groups"),
  userCount: count("Number of users"),
  notes: field(z.array(z.string()), "What was left out or adapted", []),
}).openapi("BackupSummary");

export const BackupPage = z.object({
  directory: field(z.string().nullable(), "The setting `backup.dir`; null if it is not set", "/backups"),
  folders: field(
    z.array(z.object({
      name,
      numbers: field(z.array(z.int()), "Numbers of the complete backups, the latest first", [2, 1]),
      latest: orNull(Summary, "The latest backup; null if it cannot be read"),
      problem: field(z.string().nullable(), "Why the latest backup cannot be read", null),
    })),
    "Ordered by name",
    [],
  ),
  nextCursor,
}).openapi("BackupPage");

const NewJob = z.strictObject({
  action,
  name,
  topics: field(z.array(topicName).min(1).max(10_000), "Backup and restore: only these topics and their offsets", ["orders"]).optional(),
  keep: field(z.int().min(1).max(KEEP_MAX), `Backup: number of whole backups that the folder keeps. Default ${KEEP_DEFAULT}`, 2).optional(),
  full: flag("Backup: copy all records, and share no files with earlier backups", false).optional(),
  number: field(z.int().min(1), "Verify and restore: number of the backup. Default: the latest", 1).optional(),
  replicationFactor: field(z.int().min(1).max(32_767), "Restore: of all new topics. Default: as in the backup, if possible", 3).optional(),
  expiredRecords: field(
    z.enum(["keep", "delete"]),
    "Restore: what happens to records that are older than `retention.ms`. `keep` turns this limit off for their topics. " +
      "Default: the job fails, and changes nothing",
    "keep",
  ).optional(),
}).openapi("NewBackupJob", { example: { action: "backup", name: "daily" } });

const OPTIONS = {
  backup: ["topics", "keep", "full"],
  verify: ["number"],
  restore: ["topics", "number", "replicationFactor", "expiredRecords"],
};

const Job = z.object({
  action,
  name,
  state: field(z.enum(["running", "done", "failed", "cancelled"]), "State of the job", "running"),
  phase: field(z.enum(["preparing", "verifying", "copying", "finishing"]), "The current or last phase", "copying"),
  done: count("Work of this phase that is done", 10),
  total: count("All work of this phase; 0 if it is unknown", 100),
  recordCount: count("Records that this phase has read", 10),
  bytes: count("Bytes that this phase has read", 4096),
  result: orNull(Summary, "Null unless the job is done"),
  error: text("Why the job has failed; null otherwise", "The backup is damaged").nullable(),
}).openapi("BackupJob");
type Job = z.output<typeof Job>;

export const LatestJob = z.object({ job: orNull(Job, "Null if this node has run no job since its start") }).openapi("LatestBackupJob");

export function backupRoutes(api: Api, context: AdminContext): void {
  listRoute(api, context);
  jobRoutes(api, new Jobs(context));
}

function listRoute(api: Api, { services: { io, settings } }: AdminContext): void {
  api.add({
    method: "get",
    path: "/v1/backups",
    id: "listBackups",
    tag,
    summary: "List backups",
    description: "The backups in the directory `backup.dir` of this node.",
    query: pageQuery,
    access: [onCluster("alter")],
    skipsMetadataUpdate: true,
    answer: BackupPage,
    answers: { 200: "A page of folders" },
  }, async ({ query, deadline }) => {
    const root = settings.backupDir;
    const entries = root === "" ? [] : await io.disk.list(root, deadline).catch((error: unknown) => {
      if (error instanceof IoFailed && error.code === "ENOENT") return [];
      throw error;
    });
    const names = entries.filter(({ name, kind }) => kind === "directory" && NAME.test(name)).map(({ name }) => name);
    const { rows, nextCursor } = pageByText(names, (name) => name, query);
    const folders = [];
    for (const name of rows) {
      const directory = new BackupDirectory(io, `${root}/${name}`);
      let numbers: readonly number[] = [];
      try {
        numbers = await directory.numbers();
        folders.push({ name, numbers, latest: summaryOf(await directory.manifest(null)), problem: null });
      } catch (error) {
        if (!(error instanceof TransferFailed || error instanceof IoFailed)) throw error;
        folders.push({ name, numbers, latest: null, problem: error.message });
      }
    }
    return { status: 200, body: { directory: root || null, folders, nextCursor } };
  });
}

function jobRoutes(api: Api, jobs: Jobs): void {
  const shared = { path: "/v1/backup-job", tag, access: [onCluster("alter")], answer: LatestJob } as const;
  api.add({
    ...shared,
    method: "post",
    id: "startBackupJob",
    summary: "Start a backup, a verification or a restore",
    description: "Does the same as `barnabas backup` and `barnabas restore`, in a folder of this node's `backup.dir`. The job has the " +
      "permissions of the caller. Ask the same node for its progress.",
    body: NewJob,
    audited: ({ body: { action, name, number, topics } }) => ({ job: action, name, number, topics }),
    answers: { 202: "The job has started" },
  }, ({ body, caller }) => {
    jobs.start(body, caller);
    return { status: 202, body: { job: jobs.latest } };
  });
  api.add({
    ...shared,
    method: "get",
    id: "getBackupJob",
    summary: "Show the latest backup job",
    description: "The progress or the result of the latest job on this node.",
    skipsMetadataUpdate: true,
    answers: { 200: "The latest job" },
  }, () => ({ status: 200, body: { job: jobs.latest } }));
  api.add({
    ...shared,
    method: "delete",
    id: "cancelBackupJob",
    summary: "Cancel the running backup job",
    description: "Waits until the job has stopped. Earlier backups stay intact. A restore continues when it is started again.",
    skipsMetadataUpdate: true,
    answers: { 200: "The latest job" },
  }, async () => {
    await jobs.cancel();
    return { status: 200, body: { job: jobs.latest } };
  });
}

class Jobs {
  readonly #context: AdminContext;
  #latest: Job | null = null;
  #controller = new AbortController();
  #ended: Promise<void> = Promise.resolve();

  constructor(context: AdminContext) {
    this.#context = context;
  }

  get latest(): Job | null {
    return this.#latest;
  }

  /** @throws {Refused} */
  start(request: z.output<typeof NewJob>, caller: Caller): void {
    const { io, settings } = this.#context.services;
    const { action, name, ...options } = request;
    const unfit = Object.keys(options).find((option) => !OPTIONS[action].includes(option));
    if (unfit !== undefined) throw new Refused("INVALID_REQUEST", `The action "${action}" has no option "${unfit}": remove it`);
    if (settings.backupDir === "") {
      throw new Refused("INVALID_CONFIG", 'This node has no directory for backups: set "backup.dir", or use "barnabas backup"');
    }
    if (this.#latest?.state === "running") throw new Refused(problemOf("job-running", "Another job is running: wait, or cancel it"));
    const { signal } = this.#controller = new AbortController();
    const progress = { phase: "preparing", done: 0, total: 0, recordCount: 0, bytes: 0 } as const;
    const job: Job = this.#latest = { action, name, state: "running", ...progress, result: null, error: null };
    const onProgress = (now: TransferProgress): void => {
      if (this.#context.readiness.phase === "draining") throw new TransferFailed("The node is stopping");
      Object.assign(job, now);
    };
    const task: BackupTask = { io, directory: `${settings.backupDir}/${name}`, signal, onProgress };
    this.#ended = this.#run(task, request, caller).then(({ isComplete, ...result }) => {
      if (!isComplete) throw new TransferFailed(`It has run to its end, but is incomplete. ${result.notes.join(". ")}`);
      Object.assign(job, { state: "done", result });
      log("info", "A backup job is done", { action, name, number: result.number, notes: result.notes });
    }).catch((error: Error) => {
      stopIfBroken(io, error);
      Object.assign(job, signal.aborted ? { state: "cancelled" } : { state: "failed", error: error.message });
      if (!signal.aborted) log("warn", "A backup job has failed", { action, name, cause: error.message });
    });
  }

  cancel(): Promise<void> {
    this.#controller.abort();
    return this.#ended;
  }

  #run(task: BackupTask, request: z.output<typeof NewJob>, caller: Caller): Promise<BackupResult> {
    const { action, topics = [], keep = KEEP_DEFAULT, full = false, number = null, replicationFactor = null } = request;
    if (action === "verify") return verifyBackup(task, number);
    const cluster = localCluster(this.#context.services, this.#context.readiness, caller, task.signal);
    if (action === "backup") return createBackup(task, cluster, { topics, keep, isFull: full });
    const onExpired = (loss: string) => {
      if (request.expiredRecords !== undefined) return Promise.resolve(request.expiredRecords);
      throw new TransferFailed(`${loss}. Nothing was changed. Choose "keep" or "delete" for expired records ("expiredRecords")`);
    };
    return restoreBackup(task, cluster, { topics, number, replicationFactor, onExpired });
  }
}
