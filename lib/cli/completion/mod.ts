/** `barnabas completion`: prints the completion script of a shell. Also declares the hidden command that the scripts call. */
import { command, type CommandTable } from "../framework/declare.ts";
import { candidates } from "./candidates.ts";
import { SCRIPTS, SHELLS } from "./scripts.ts";
import { UsageError } from "../framework/exit.ts";

export const completionCommand = command({
  name: "completion",
  summary: "print the completion script of a shell",
  details: `The script calls the executable, so it also works after an update. Names of topics and groups come from the cluster of
--bootstrap, or of BARNABAS_BOOTSTRAP; the timeout is one second.`,
  flags: {},
  arguments: { shell: { label: "SHELL", help: SHELLS.join(", "), completes: SHELLS } },
  examples: [
    { command: "source <(barnabas completion bash)", does: "for this shell; add it to ~/.bashrc for all shells" },
    { command: "barnabas completion zsh > ~/.zfunc/_barnabas", does: "with ~/.zfunc in fpath" },
    { command: "barnabas completion fish > ~/.config/fish/completions/barnabas.fish", does: "for all fish shells" },
  ],
  async run({ out }, { args }) {
    const shell = SHELLS.find((name) => name === args.shell);
    if (shell === undefined) throw new UsageError(`There is no script for "${args.shell}": there are ${SHELLS.join(", ")}`);
    await out.data(SCRIPTS[shell]);
  },
});

export const completeCommand = (commands: CommandTable) =>
  command({
    name: "__complete",
    summary: "print completions for the shell scripts",
    details: "Prints one completion per line, followed by a tab and its description. Prints :files if file names are valid.",
    flags: {},
    arguments: {
      shell: { label: "SHELL", help: SHELLS.join(", ") },
      words: {
        label: "WORD",
        help: "words of the command line without the program name; the last one is completed",
        many: true,
        mayBeEmpty: true,
      },
    },
    examples: [{ command: "barnabas __complete bash -- topic de", does: "describe, delete, delete-records" }],
    async run(context, { args }) {
      const { values, isFile } = await candidates(context, commands, args.words);
      const typed = args.words.at(-1) ?? "";
      // For a word such as `--topic=or`, Bash replaces only the part after the equals sign. Return only that part.
      const cut = args.shell === "bash" && typed.startsWith("--") ? typed.indexOf("=") + 1 : 0;
      const lines = values.filter(([value]) => value.startsWith(typed)).map(([value, meaning]) => `${value.slice(cut)}\t${meaning}\n`);
      await context.out.data(lines.join("") + (isFile ? ":files\n" : ""));
    },
  });
