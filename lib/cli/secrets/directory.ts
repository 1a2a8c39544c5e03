/** Creates a secrets directory (decision 51): a private certificate authority, the cluster secret and the password of the first user. */
import { SECRET_FILES } from "../../config/mod.ts";
import { createAuthority, type Deadline, type Io, IoFailed } from "../../io/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import { CommandFailed, ExitCode } from "../framework/exit.ts";

const WRITE_MS = 30_000;

/** Returns whether the directory is complete. Its certificate is written last. */
export function hasSecrets(host: HostProcess, directory: string): Promise<boolean> {
  return host.fileBytes(`${directory}/${SECRET_FILES.certificate}`).then(() => true, (error: Error & { readonly code?: string }) => {
    if (error.code === "ENOENT") return false;
    throw new CommandFailed(`Cannot read the secrets in "${directory}": ${error.message}`, ExitCode.config);
  });
}

/** Creates the secrets unless they exist, and returns whether it has. Never overwrites a secret. */
export async function ensureSecrets(io: Io, host: HostProcess, directory: string): Promise<boolean> {
  if (await hasSecrets(host, directory)) return false;
  const { certificate, key } = await createAuthority(io, `Barnabas CA ${randomText(io, 4)}`);
  const deadline = io.deadlines.in("create secrets", WRITE_MS);
  const write = (name: string, text: string) => writeDurably(io, directory, name, text, deadline);
  try {
    await io.disk.makeDirectory(directory, deadline);
    await io.disk.syncDirectory(`${directory}/..`, deadline);
    const existing = (await io.disk.list(directory, deadline)).map(({ name }) => name);
    if (!existing.includes(SECRET_FILES.password)) await write(SECRET_FILES.password, `${randomText(io, 16)}\n`);
    if (!existing.includes(SECRET_FILES.clusterSecret)) await write(SECRET_FILES.clusterSecret, `${randomText(io, 32)}\n`);
    // A key without its certificate is usually the rest of an interrupted run, but may be the only key of the user's own authority.
    const keyPath = `${directory}/${SECRET_FILES.key}`;
    if (existing.includes(SECRET_FILES.key)) {
      const kept = `${keyPath}.${randomText(io, 4)}.old`;
      await io.disk.rename(keyPath, kept, deadline);
      host.writeError(`Renamed "${keyPath}" to "${kept}", because its certificate ${SECRET_FILES.certificate} is missing\n`);
    }
    await write(SECRET_FILES.key, key);
    await write(SECRET_FILES.certificate, certificate);
    return true;
  } catch (error) {
    if (!(error instanceof IoFailed)) throw error;
    const advice = 'Create them in another place with "barnabas secrets init", and name it in "secrets.dir" (--secrets)';
    throw new CommandFailed(`Cannot create the secrets in "${directory}": ${error.code}. ${advice}`, ExitCode.config);
  }
}

const randomText = (io: Io, bytes: number): string => io.random("secrets").bytes(bytes).toHex();

/** Writes a whole file or none. The password must survive a crash, because the metadata will have its hash. */
async function writeDurably({ disk }: Io, directory: string, name: string, text: string, deadline: Deadline): Promise<void> {
  const temporary = `${directory}/${name}.tmp`;
  const file = await disk.open(temporary, { mode: "create", durableWrites: true }, deadline);
  try {
    await file.truncate(0, deadline);
    await file.write([new TextEncoder().encode(text)], 0, deadline);
  } finally {
    await file.close(deadline);
  }
  await disk.rename(temporary, `${directory}/${name}`, deadline);
  await disk.syncDirectory(directory, deadline);
}
