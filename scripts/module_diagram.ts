/** `bun scripts/module_diagram.ts`: draws the imports of `tests/tidy/modules.ts` in the architecture page. A test checks that it is up to date. */
import { type Module, MODULES } from "../tests/tidy/modules.ts";

/** Single files that would only add arrows. */
const OMITTED = ["base", "version"];

/** Returns a Mermaid diagram of the modules. Leaves out each arrow that follows from a chain of others. */
export function moduleDiagram(modules: Readonly<Record<string, Module>> = MODULES): string {
  const shown = (names: object = {}) => Object.keys(names).filter((name) => !OMITTED.includes(name)).toSorted();
  const values = (name: string) => shown(modules[name]!.imports);
  const types = (name: string) => shown(modules[name]!.types);
  const all = (name: string) => [...values(name), ...types(name)];
  const arrows = (from: string, arrow: string, targets: readonly string[], importsOf: typeof all) => {
    const indirect = new Set(importsOf(from).flatMap(importsOf));
    for (const name of indirect) for (const next of importsOf(name)) indirect.add(next);
    const direct = targets.filter((name) => !indirect.has(name));
    return direct.length === 0 ? [] : [`  ${from} ${arrow} ${direct.join(" & ")}`];
  };
  const lines = shown(modules).flatMap((name) => [...arrows(name, "-->", values(name), values), ...arrows(name, "-.->", types(name), all)]);
  return ["```mermaid", "flowchart TD", ...lines, "```"].join("\n");
}

if (import.meta.main) {
  const page = Bun.file(new URL("../docs/internals/architecture.md", import.meta.url));
  await page.write((await page.text()).replace(/^```mermaid\n[^]*?^```$/m, moduleDiagram()));
}
