/** Loads a schema with its imports. Imports come only from the references and the well-known files, never from a disk or a URL. */

import { create, createFileRegistry, type DescFile, type DescMessage, type Registry } from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { InvalidSchema, type SchemaSource } from "../format.ts";
import { checkFeatures, type Report } from "./checks.ts";
import { readTree } from "./from_descriptor.ts";
import { explained, type Spend } from "./limits.ts";
import { encodeOptions } from "./options.ts";
import { Symbols } from "./symbols.ts";
import { DescriptorBuilder } from "./to_descriptor.ts";
import { isEdition, type ProtoFile } from "./tree.ts";
import { COMMON_FILES, STANDARD_FILES } from "./well_known.ts";

/** Text has no file name. Confluent's descriptors have this one. */
const FILE_NAME = "default";
const IMPORT_DEPTH_MAX = 100;

export interface Linked {
  readonly symbols: Symbols;
  readonly registry: Registry;
  readonly file: DescFile;
  readonly defects: readonly string[];
}

/** Checks a schema, and adds the full names to its tree. */
export function link(tree: ProtoFile, references: SchemaSource["references"], spend: Spend): Linked {
  const linked = linkAfter([], tree, references, spend);
  if (!linked.symbols.hasUnknownTypes) return linked;
  // Confluent's registry finds the types of these files even without an import.
  return linkAfter([...STANDARD_FILES.keys(), ...COMMON_FILES.keys(), ...references.keys()], tree, references, spend);
}

function linkAfter(paths: readonly string[], tree: ProtoFile, references: SchemaSource["references"], spend: Spend): Linked {
  const symbols = new Symbols(spend);
  const ignore: Report = () => {};
  /** Files without a first line. They can be editions, whose enums are open. */
  const unmarked = new Set<string>();
  const load = (path: string, importers: readonly string[]): void => {
    spend(importers.length);
    if (symbols.files.has(path) || importers.includes(path)) return;
    const title = `the import "${path.slice(0, 200)}"`;
    const chain = [...importers, path];
    if (chain.length > IMPORT_DEPTH_MAX) throw new InvalidSchema(`${title} is over ${IMPORT_DEPTH_MAX} imports deep: use fewer files`);
    spend(300);
    const standard = STANDARD_FILES.get(path);
    if (standard) {
      for (const inner of standard.dependency) load(inner, chain);
      return symbols.addFile(standard, ignore);
    }
    const text = references.get(path) ?? COMMON_FILES.get(path);
    // Many schemas import a file only for its options, and have no reference to it.
    if (text === undefined) return;
    const imported = within(title, () => readTree(text, spend));
    if (imported.syntax === "") unmarked.add(path);
    for (const inner of imported.imports) load(inner.path, chain);
    within(title, () => new DescriptorBuilder(path, imported, symbols, spend, ignore));
  };
  for (const path of [...paths, ...tree.imports.map(({ path }) => path)]) load(path, []);
  let name = FILE_NAME;
  while (symbols.files.has(name)) name += "_";
  if (tree.syntax === "") unmarked.add(name);
  const defects = new Set<string>();
  const report: Report = (declaration, problem) => {
    spend(30);
    defects.add(`${declaration.slice(1) || "the file"} ${problem}`);
  };
  const { optionSites } = new DescriptorBuilder(name, tree, symbols, spend, report);
  const files = create(FileDescriptorSetSchema, { file: [...symbols.files.values()] });
  const registry = explained(InvalidSchema, "the schema is invalid", () => createFileRegistry(files));
  for (const file of registry.files) file.messages.forEach(separateNames);
  for (const site of optionSites) encodeOptions(site, symbols, registry, spend);
  for (const type of registry) {
    if (type.kind === "enum" && type.file.proto.syntax === "" && unmarked.has(type.file.proto.name)) Object.assign(type, { open: true });
  }
  const file = registry.getFile(name)!;
  if (isEdition(tree.syntax)) { for (const message of file.messages) checkFeatures(message, report); }
  return { symbols, registry, file, defects: [...defects] };
}

/** Gives `a_b` and `aB` their own properties and JSON names. The library would mix up their values. */
function separateNames({ fields, oneofs, nestedMessages }: DescMessage): void {
  const [properties, jsonNames] = [new Set<string>(), new Set(fields.map(({ name }) => name))];
  for (const [index, member] of [...fields, ...oneofs].entries()) {
    if (properties.has(member.localName)) Object.assign(member, { localName: `${member.localName}$${index}` });
    properties.add(member.localName);
    if (member.kind === "oneof" || member.jsonName === member.name) continue;
    if (jsonNames.has(member.jsonName)) Object.assign(member, { jsonName: member.name });
    jsonNames.add(member.jsonName);
  }
  nestedMessages.forEach(separateNames);
}

function within<T>(title: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw error instanceof InvalidSchema ? new InvalidSchema(`in ${title}: ${error.message}`) : error;
  }
}
