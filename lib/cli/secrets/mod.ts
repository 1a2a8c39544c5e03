/** `barnabas secrets init`: creates the secrets for nodes on several machines. */
import { SECRET_FILES } from "../../config/mod.ts";
import { command, type CommandGroup } from "../framework/declare.ts";
import { writeClientFiles } from "./client_files.ts";
import { ensureSecrets } from "./directory.ts";

const init = command({
  name: "init",
  summary: "create a certificate authority, a cluster secret and the password of the first user",
  details: `Copy the directory to every node, and start each with --secrets DIRECTORY. The nodes then require TLS and
logins, and enforce ACLs. client.properties and kcat.conf in the directory log in as the user "admin".
Existing secrets stay as they are, so the command can run again.`,
  flags: {
    "bootstrap": {
      type: "string",
      short: "b",
      value: "HOST:PORT",
      help: "brokers to write into the files for clients, separated by commas",
    },
  },
  arguments: { directory: { label: "DIRECTORY", help: "directory for the files", completes: "directory" } },
  examples: [{ command: "barnabas secrets init secrets --bootstrap a.example:9092,b.example:9092", does: "for a new cluster" }],
  async run({ io, host, out }, { flags, args }) {
    const directory = host.absolutePath(args.directory);
    const isNew = await ensureSecrets(io, host, directory);
    await writeClientFiles(host, { directory, user: "admin", bootstrap: flags.bootstrap, registryUrl: null });
    out.note(`${isNew ? "Created" : "Kept the existing"} secrets in ${directory}
For the nodes: ${Object.values(SECRET_FILES).join(", ")}. Start each node with --secrets DIRECTORY
For the administrator: client.properties, kcat.conf. Other users need only ${SECRET_FILES.certificate}`);
  },
});

export const secretsGroup: CommandGroup = { name: "secrets", summary: "create the secrets of a secure cluster", commands: [init] };
