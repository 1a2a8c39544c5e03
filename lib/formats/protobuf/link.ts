/** Loads a schema with its imports. Imports come only from the references and the well-known files, never from a disk or a URL. */

import { create, createFileRegistry, createRegistry, type DescFile, type Registry } from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { InvalidSchema, type SchemaSource } from "../format.ts";
import { isDescriptor, readDescriptor, TreeBuilder } from "./from_descriptor.ts";
import { explained, type Spend } from "./limits.ts";
import { encodeOptions } from "./options.ts";
import { Parser } from "./parse.ts";
import { printFile } from "./print.ts";
import { Symbols } from "./symbols.ts";
import { DescriptorBuilder } from "./to_descriptor.ts";
import type { ProtoFile } from "./tree.ts";
import { COMMON_FILES, STANDARD_FILES } from "./well_known.ts";

/** Text has no file name. Confluent's descriptors have this one. */
const FILE_NAME = "default";
const IMPORT_DEPTH_MAX = 100;

export interface Linked {
  readonly symbols: Symbols;
  readonly registry: Registry;
  readonly file: DescFile;
}

/** Returns the syntax tree of .proto text or of a descriptor. */
export function readTree({ text, references }: SchemaSource, spend: Spend): ProtoFile {
  if (!isDescriptor(text)) return new Parser(text, spend).file();
  const proto = readDescriptor(text, spend);
  const plain = new TreeBuilder(proto, createRegistry(), spend);
  if (!plain.hasCustomOptions) return plain.file;
  // Custom options are only numbers and bytes until their declarations are linked.
  const { registry } = link(new Parser(printFile(plain.file), spend).file(), references, spend);
  return new TreeBuilder(proto, registry, spend).file;
}

/** Checks a schema, and adds the full names to its tree. */
export function link(tree: ProtoFile, references: SchemaSource["references"], spend: Spend): Linked {
  const symbols = new Symbols(spend);
  const load = (path: string, importers: readonly string[]): void => {
    if (symbols.files.has(path)) return;
    const title = `the import "${path.slice(0, 200)}"`;
    const chain = [...importers, path];
    if (importers.includes(path)) throw new InvalidSchema(`${title} imports itself: remove an import of the cycle`);
    if (chain.length > IMPORT_DEPTH_MAX) throw new InvalidSchema(`${title} is over ${IMPORT_DEPTH_MAX} imports deep: use fewer files`);
    spend(300);
    const standard = STANDARD_FILES.get(path);
    if (standard) {
      for (const inner of standard.dependency) load(inner, chain);
      return symbols.addFile(standard);
    }
    const text = references.get(path) ?? COMMON_FILES.get(path);
    if (text === undefined) throw new InvalidSchema(`${title} is unknown: register the file, and add a reference with this name`);
    const imported = within(title, () => {
      const source = isDescriptor(text) ? printFile(new TreeBuilder(readDescriptor(text, spend), createRegistry(), spend).file) : text;
      return new Parser(source, spend).file();
    });
    for (const inner of imported.imports) load(inner.path, chain);
    within(title, () => new DescriptorBuilder(path, imported, symbols, spend));
  };
  for (const { path } of tree.imports) load(path, []);
  let name = FILE_NAME;
  while (symbols.files.has(name)) name += "_";
  const { optionSites } = new DescriptorBuilder(name, tree, symbols, spend);
  const files = create(FileDescriptorSetSchema, { file: [...symbols.files.values()] });
  const registry = explained(InvalidSchema, "the schema is invalid", () => createFileRegistry(files));
  for (const site of optionSites) encodeOptions(site, symbols, registry, spend);
  return { symbols, registry, file: registry.getFile(name)! };
}

function within<T>(title: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw error instanceof InvalidSchema ? new InvalidSchema(`in ${title}: ${error.message}`) : error;
  }
}
