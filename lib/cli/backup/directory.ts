/** `barnabas backup list` and `barnabas backup delete`. They need no cluster. */
import { IoFailed } from "../../io/mod.ts";
import { BackupDirectory, type BackupManifest, DamagedFile, lastCopiesOf, summaryOf, TransferFailed } from "../../transfer/mod.ts";
import { confirm } from "../framework/confirm.ts";
import type { Context } from "../framework/context.ts";
import { CheckFailed } from "../framework/exit.ts";
import { visible } from "../framework/output.ts";
import { sizeText } from "../../base/mod.ts";
import { timeText } from "../framework/values.ts";

const COLUMNS = [
  { title: "DIRECTORY" },
  { title: "NUMBER", align: "right" },
  { title: "CREATED" },
  { title: "SCOPE" },
  { title: "TOPICS", align: "right" },
  { title: "RECORDS", align: "right" },
  { title: "SIZE", align: "right" },
  { title: "ONLY COPY OF" },
] as const;

/** Lists the backups of a directory, or if it has none, those of its subdirectories. Fails afterward if a manifest is damaged. */
export async function listBackups(context: Context, path: string): Promise<void> {
  const { io, out } = context;
  const problems: string[] = [];
  const top = await BackupDirectory.open(io, path);
  const rows = await rowsOf(top, problems);
  for (const name of rows.length > 0 ? [] : await top.folders()) {
    rows.push(
      ...await rowsOf(await BackupDirectory.open(io, `${top.path}/${name}`), problems).catch((error: unknown) => {
        if (!(error instanceof IoFailed)) throw error;
        out.note(visible(`Skipped "${name}": ${error.message}`));
        return [];
      }),
    );
  }
  if (rows.length + problems.length === 0) {
    out.note(visible(`"${path}" has no backups. To look elsewhere, run "barnabas backup list DIRECTORY"`));
  }
  const cells = rows.map(({ directory, number, createdAtMs, scope, topicCount, recordCount, bytes, onlyCopies }) => {
    return [directory, number, timeText(createdAtMs), scope, topicCount, recordCount, sizeText(bytes), onlyCopies.join(", ")];
  });
  await out.result(rows, () => out.table(COLUMNS, cells));
  for (const problem of problems) out.error(problem);
  if (problems.length > 0) throw new CheckFailed();
}

async function rowsOf(files: BackupDirectory, problems: string[]) {
  const all: BackupManifest[] = [];
  for (const number of await files.numbers()) {
    try {
      all.push(await files.manifest(number));
    } catch (error) {
      if (!(error instanceof TransferFailed)) throw error;
      problems.push(error instanceof DamagedFile ? files.damageOf(number) : error.message);
    }
  }
  return all.map((manifest) => {
    const onlyCopies = lastCopiesOf(manifest, all.filter((other) => other !== manifest));
    return { directory: files.path, ...summaryOf(manifest), onlyCopies };
  });
}

/** Deletes one backup, after a confirmation that names the last copies in it. */
export async function deleteBackup(context: Context, path: string, number: number): Promise<void> {
  const directory = await BackupDirectory.open(context.io, path);
  // Fails for a wrong path, before the lock creates a directory there.
  if (!(await directory.numbers()).includes(number)) await directory.manifest(number);
  // With the lock, no backup prunes the other copies while the question is open.
  const lock = await directory.lock();
  try {
    const { manifests, damaged } = await directory.catalog();
    const manifest = damaged.includes(number) ? null : await directory.manifest(number);
    const question = manifest === null
      ? `Delete the damaged backup ${number}, and with it records that may be the only copy of a topic`
      : `Delete backup ${number} of ${timeText(manifest.createdAtMs)}, and with it ${lossOf(manifest, manifests)}`;
    await confirm(context, question, () => `Backups of cluster ${manifests[0]?.clusterId ?? "unknown"} in "${path}"`);
    await directory.remove([number]);
    await context.out.result(manifest === null ? { number } : summaryOf(manifest), () => `Deleted backup ${number}\n`);
  } finally {
    await lock.release();
  }
}

function lossOf(manifest: BackupManifest, all: readonly BackupManifest[]): string {
  const lost = lastCopiesOf(manifest, all.filter(({ number }) => number !== manifest.number));
  return lost.length > 0 ? `the only copy of ${lost.join(", ")}` : "the records that only this backup has";
}
