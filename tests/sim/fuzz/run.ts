/**
 * `bun tests/sim/fuzz/run.ts [--target NAME] [--seconds N | --inputs N] [--seed S] [--json]`: fuzzes every target in turn with new inputs. The
 * targets share the given time. After a finding, it saves the shrunk input, prints the command that reproduces it (`--input FILE`), and
 * exits with 1. An input may take at most `--hangs-ms`, and a process at most `--memory-mib`.
 */
import { runCommand } from "./command.ts";
import { TARGETS } from "./targets/mod.ts";

process.exit(await runCommand(TARGETS, import.meta.path, process.argv.slice(2)));
