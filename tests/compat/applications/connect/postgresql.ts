/** A PostgreSQL server with logical replication, and a writer that inserts ascending numbers into its table `numbers`. */
import { SQL } from "bun";
import { chmodSync, chownSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "../../../support/processes/process.ts";
import { eventually, lasts } from "../../../support/wait.ts";
import { freePort } from "../../../support/free_ports.ts";
import type { Input, Scene } from "../scene.ts";

const NOBODY = 65534;
const INSERT_INTERVAL_MS = 10;

/** Starts a server, and returns its port. The user `postgres` needs no password. @param programs folder with `initdb` and `postgres`. */
export async function startPostgresql({ directory, clients, cleanUps }: Scene, programs: string): Promise<number> {
  const data = join(directory, "postgresql");
  mkdirSync(data);
  // PostgreSQL refuses to run as root.
  const isRoot = process.getuid?.() === 0;
  const asUser = isRoot ? ["setpriv", `--reuid=${NOBODY}`, `--regid=${NOBODY}`, "--clear-groups"] : [];
  if (isRoot) {
    chmodSync(directory, 0o711);
    chownSync(data, NOBODY, NOBODY);
  }
  const flags = ["--username=postgres", "--auth=trust", "--encoding=UTF8", "--no-locale", "--no-sync"];
  await mustRun([...asUser, join(programs, "initdb"), ...flags, data], { cwd: directory });

  const port = freePort();
  const settings = [`--port=${port}`, "--listen_addresses=127.0.0.1", "--unix_socket_directories=", "--wal_level=logical", "--fsync=off"];
  const server = clients.start("database", [...asUser, join(programs, "postgres"), "-D", data, ...settings], () => {});
  // After SIGKILL, the server would leave its shared memory behind.
  cleanUps.push(async () => {
    clients.expectEnd(server);
    server.kill("SIGQUIT");
    await server.exited;
  });
  return port;
}

/** Creates the table, and inserts each number in its own transaction. */
export async function insertNumbers({ clients, cleanUps }: Scene, port: number): Promise<Input> {
  const sql = new SQL({ adapter: "postgres", hostname: "127.0.0.1", port, username: "postgres", database: "postgres", max: 1 });
  await eventually("PostgreSQL", () => sql`CREATE TABLE numbers (number integer PRIMARY KEY)`);
  let count = 0;
  let isStopping = false;
  async function insert(): Promise<void> {
    while (!isStopping) {
      await sql`INSERT INTO numbers VALUES (${count})`;
      count++;
      await lasts(INSERT_INTERVAL_MS);
    }
  }
  const inserted = insert().catch((error: unknown) => clients.problem(`cannot insert ${count}: ${error}`));
  async function stop(): Promise<void> {
    isStopping = true;
    await inserted;
    await sql.close();
  }
  cleanUps.push(stop);
  return { count: () => count, finish: () => stop().then(() => [...Array(count).keys()]) };
}
