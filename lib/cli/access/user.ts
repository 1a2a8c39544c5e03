/** `barnabas user`: lists, creates and deletes SCRAM users, and changes their passwords. */
import { confirm, listed } from "../framework/confirm.ts";
import type { Context } from "../framework/context.ts";
import { command, type CommandGroup } from "../framework/declare.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { inOrder, settle } from "../framework/outcomes.ts";

/** Number of random bytes in a generated password. */
const PASSWORD_BYTES = 18;

const SETS_PASSWORD = {
  details: `The password works with SCRAM-SHA-256 and SCRAM-SHA-512, and with Barnabas also with PLAIN and HTTP.
Without --password-file, the command generates a password and prints it once.`,
  connects: true,
  json: "user, and password if it was generated",
  flags: {
    "password-file": {
      type: "string",
      value: "FILE",
      help: 'file that contains the password; "-" reads standard input, or asks on a terminal',
      completes: "file",
    },
  },
  arguments: { name: { label: "USER", help: "the user name" } },
} as const;

const list = command({
  name: "list",
  summary: "list users",
  details: "Users from JAAS settings, certificates and tokens are not stored in the cluster, and are not listed.",
  connects: true,
  json: "an array of name, credentials (mechanism, iterations)",
  flags: {},
  arguments: {},
  examples: [{ command: "barnabas user list", does: "all users with their mechanisms" }],
  async run({ clients, out }) {
    const users = (await (await clients.admin()).listUsers()).toSorted((a, b) => a.name < b.name ? -1 : 1);
    const rows = users.map(({ name, credentials }) => [name, credentials.map(({ mechanism }) => mechanism).toSorted().join(", ")]);
    await out.result(users, () => out.table([{ title: "USER" }, { title: "MECHANISMS" }], rows));
    if (users.length === 0 && !out.isJson) out.note("No users found");
  },
});

const create = command({
  name: "create",
  summary: "create a user",
  ...SETS_PASSWORD,
  examples: [
    { command: "barnabas user create alice", does: "print a generated password" },
    { command: "barnabas user create alice --password-file -", does: "type a password" },
  ],
  run: (context, { flags, args }) => storePassword(context, args.name, flags["password-file"], true),
});

const setPassword = command({
  name: "set-password",
  summary: "change the password of a user",
  ...SETS_PASSWORD,
  examples: [{ command: "barnabas user set-password alice --password-file alice.txt", does: "use the password in a file" }],
  run: (context, { flags, args }) => storePassword(context, args.name, flags["password-file"], false),
});

const deleteUsers = command({
  name: "delete",
  summary: "delete users",
  details: 'Their ACLs stay, and apply to a new user with the same name. "barnabas acl remove USER" removes them.',
  connects: true,
  isDestructive: true,
  json: "an array of user, ok, or error and message",
  flags: {},
  arguments: { names: { label: "USER", help: "the user name", many: true } },
  examples: [{ command: "barnabas user delete alice --yes", does: "without confirmation" }],
  async run(context, { args }) {
    await confirm(context, `Delete ${listed("user", args.names)}, whose clients can then no longer log in`);
    const outcomes = await (await context.clients.admin()).deleteUsers(args.names);
    const rows = inOrder(args.names, outcomes).map(([user, outcome]) => ({ of: { user }, outcome }));
    await settle(context, rows, ({ of }) => `Deleted user "${of["user"]}"`);
  },
});

export const userGroup: CommandGroup = {
  name: "user",
  summary: "list, create and delete users, and change their passwords",
  commands: [list, create, setPassword, deleteUsers],
};

async function storePassword(context: Context, user: string, file: string | null, isNew: boolean): Promise<void> {
  const { io, out, clients } = context;
  if (user.startsWith("User:")) throw new UsageError(`Invalid user "${user}": write the name without "User:"`);
  const admin = await clients.admin();
  // Kafka has one request for both cases. A typing error must neither replace a password nor create a user.
  const exists = (await admin.listUsers()).some(({ name }) => name === user);
  if (exists && isNew) throw new CommandFailed(`User "${user}" already exists: "barnabas user set-password" changes the password`);
  if (!exists && !isNew) throw new CommandFailed(`User "${user}" does not exist: "barnabas user create" creates a user`);
  const password = file === null ? io.random("password").bytes(PASSWORD_BYTES).toHex() : await readPassword(context, file);
  await admin.setPassword(user, password);
  out.note(`${isNew ? "Created" : "Changed"} user "${user}"${file === null ? ". The password is shown only once" : ""}`);
  await out.result({ user, ...(file === null && { password }) }, () => file === null ? `${password}\n` : "");
}

async function readPassword({ host }: Context, file: string): Promise<string> {
  if (file === "-" && host.isInTerminal) {
    const typed = await host.ask("New password: ", true) ?? "";
    if (typed !== await host.ask("Repeat it: ", true)) throw new CommandFailed("Nothing was changed: the passwords differ");
    return typed;
  }
  const chunks = await Array.fromAsync(file === "-" ? host.readIn() : host.readFile(file)).catch((error: Error) => {
    throw new CommandFailed(`Cannot read the password from "${file}": ${error.message}`);
  });
  const password = (await new Blob(chunks as Uint8Array<ArrayBuffer>[]).text()).replace(/\r?\n$/, "");
  if (password.includes("\n")) throw new CommandFailed(`Cannot read the password from "${file}": it has more than one line`);
  return password;
}
