/**
 * Builds the descriptor of one file from its syntax tree, and resolves its type names. It reports each defect, and leaves out the declarations
 * that the library cannot load, so that the rest of a stored schema keeps working.
 */

import { create, type DescMessage, type Message, ScalarType } from "@bufbuild/protobuf";
import { protoCamelCase } from "@bufbuild/protobuf/reflect";
import * as wkt from "@bufbuild/protobuf/wkt";
import { checkJsonNames, checkNumbers, mapEntryDefect, type Report, safeName } from "./checks.ts";
import type { Spend } from "./limits.ts";
import { defaultValue, featuresOf, type OptionSite } from "./options.ts";
import { printValue } from "./print.ts";
import { unquote } from "./strings.ts";
import type { Symbols } from "./symbols.ts";
import {
  type Block,
  children,
  entryName,
  type Field,
  FIELD_NUMBER_MAX,
  isEdition,
  newBlock,
  type Option,
  optionValue,
  type ProtoFile,
  type Range,
  type TypeName,
} from "./tree.ts";

const { FieldDescriptorProto_Label: Label, FieldDescriptorProto_Type: Type } = wkt;
const SCALARS = new Map(
  Object.values(ScalarType).flatMap((type) => typeof type === "number" ? [[ScalarType[type].toLowerCase(), type as number]] : []),
);
const VISIBILITIES = new Map([["export", wkt.SymbolVisibility.VISIBILITY_EXPORT], ["local", wkt.SymbolVisibility.VISIBILITY_LOCAL]]);

export class DescriptorBuilder {
  readonly proto: wkt.FileDescriptorProto;
  /** Options can be encoded only after all types are complete. */
  readonly optionSites: OptionSite[] = [];
  /** Actions that need all declarations of the file. */
  readonly #links: (() => void)[] = [];
  /** Fields and methods that the descriptor leaves out. */
  readonly #broken = new Set<object>();
  readonly #syntax: string;
  readonly #symbols: Symbols;
  readonly #spend: Spend;
  readonly #report: Report;
  #hasFeatures = false;

  constructor(name: string, { syntax, package: packageName, imports, body }: ProtoFile, symbols: Symbols, spend: Spend, report: Report) {
    [this.#syntax, this.#symbols, this.#spend, this.#report] = [syntax, symbols, spend, report];
    const scope = packageName && `.${packageName}`;
    const known = imports.filter(({ path }) => symbols.files.has(path));
    const modifiers = new Map(known.filter(({ modifier }) => modifier !== "option").map(({ path, modifier }) => [path, modifier]));
    this.proto = create(wkt.FileDescriptorProtoSchema, {
      name,
      ...(packageName && { package: packageName }),
      ...(syntax === "proto3" && { syntax }),
      dependency: [...modifiers.keys()],
      publicDependency: [...modifiers.values()].flatMap((modifier, index) => modifier === "public" ? [index] : []),
      optionDependency: known.filter(({ modifier }) => modifier === "option").map(({ path }) => path),
      messageType: this.#messages(body, scope),
      enumType: children(body, "enum").map((block) => this.#enum(block, scope)),
      service: children(body, "service").map((block) => this.#service(block, scope)),
      extension: this.#extensions(body, scope),
    });
    this.#withOptions(this.proto, wkt.FileOptionsSchema, body.options, scope);
    // Confluent's registry and its Java serializer print an edition without its first line. Only editions have features.
    if (isEdition(syntax) || this.#hasFeatures) {
      Object.assign(this.proto, { syntax: "editions", edition: syntax === "2024" ? wkt.Edition.EDITION_2024 : wkt.Edition.EDITION_2023 });
    }
    symbols.addFile(this.proto, report);
    for (const link of this.#links) link();
    this.#removeBroken(this.proto, scope);
  }

  /** The library has one table for types, extensions and services, so a type also displaces the others with its name. */
  #removeBroken(parent: wkt.FileDescriptorProto | wkt.DescriptorProto, scope: string): void {
    const isSound = (member: object) => !this.#broken.has(member);
    const hasOwnName = ({ name }: { name: string }) => !this.#symbols.isType(`${scope}.${name}`);
    parent.extension = parent.extension.filter(isSound).filter(hasOwnName);
    if ("field" in parent) parent.field = parent.field.filter(isSound);
    else parent.service = parent.service.filter(hasOwnName).map((service) => ({ ...service, method: service.method.filter(isSound) }));
    for (const message of "field" in parent ? parent.nestedType : parent.messageType) {
      this.#removeBroken(message, `${scope}.${message.name}`);
    }
  }

  /** Returns the declared messages first, so that their indexes do not depend on the position of groups and maps. */
  #messages(parent: Block, scope: string): wkt.DescriptorProto[] {
    const fields = [parent, ...children(parent, "oneof"), ...children(parent, "extend")].flatMap((block) => block.fields);
    const implied = fields.flatMap((field) => field.group ?? (field.mapKey ? mapEntry(field, field.mapKey) : []));
    return [...children(parent, "message"), ...implied].map((block) => this.#message(block, scope));
  }

  #message(block: Block, outer: string): wkt.DescriptorProto {
    const name = this.#name(block, outer);
    const scope = `${outer}.${name}`;
    checkNumbers(block, [block, ...children(block, "oneof")].flatMap((part) => part.fields), scope, this.#spend, this.#report);
    const proto = create(wkt.DescriptorProtoSchema, {
      name,
      field: block.fields.map((field) => this.#field(field, block, scope)),
      nestedType: this.#messages(block, scope),
      enumType: children(block, "enum").map((inner) => this.#enum(inner, scope)),
      extension: this.#extensions(block, scope),
      ...typeDetails(block),
    });
    for (const { ranges, options } of block.extensions) {
      if (this.#syntax === "proto3") this.#report(scope, "has an extension range: remove it, or use proto2");
      for (const item of ranges) {
        this.#spend(printValue({ entries: options }).length * 10);
        const range = create(wkt.DescriptorProto_ExtensionRangeSchema, withoutEnd(item));
        proto.extensionRange.push(this.#withOptions(range, wkt.ExtensionRangeOptionsSchema, options, scope));
      }
    }
    this.#addOneofs(proto, block, scope);
    if (this.#syntax === "proto3") {
      checkJsonNames(proto.field.map(({ name }) => protoCamelCase(name)), scope, this.#report);
      checkJsonNames(proto.field.map(({ jsonName }) => jsonName), scope, this.#report);
    }
    const taken = new Set<string | number>();
    for (const field of proto.field) {
      if (taken.has(field.name) || taken.has(field.number)) this.#broken.add(field);
      taken.add(field.name).add(field.number);
    }
    this.#withOptions(proto, wkt.MessageOptionsSchema, block.options.filter(({ path }) => path[0] !== "map_entry"), scope);
    if (optionValue(block, "map_entry") !== "true") return proto;
    const defect = mapEntryDefect(block);
    if (defect) this.#report(scope, defect);
    else (proto.options ??= create(wkt.MessageOptionsSchema)).mapEntry = true;
    return proto;
  }

  #addOneofs(proto: wkt.DescriptorProto, block: Block, scope: string): void {
    const add = (name: string, options: Option[]) =>
      proto.oneofDecl.push(this.#withOptions(create(wkt.OneofDescriptorProtoSchema, { name }), wkt.OneofOptionsSchema, options, scope)) - 1;
    for (const oneof of children(block, "oneof")) {
      if (oneof.fields.length === 0) {
        this.#report(`${scope}.${oneof.name}`, "is empty: add a field");
        continue;
      }
      const oneofIndex = add(this.#name(oneof, scope), oneof.options);
      for (const field of oneof.fields) proto.field.push(Object.assign(this.#field(field, oneof, scope), { oneofIndex }));
    }
    const taken = new Set([...proto.field, ...proto.oneofDecl].map(({ name }) => name));
    // Each optional field of proto3 has its own oneof, after the declared ones.
    for (const field of proto.field.filter(({ proto3Optional }) => proto3Optional)) {
      let name = `_${field.name}`;
      for (; taken.has(name); name = `X${name}`) this.#spend(name.length);
      field.oneofIndex = add(name, []);
    }
  }

  #field(field: Field, owner: Block, scope: string): wkt.FieldDescriptorProto {
    const { number, label, mapKey } = field;
    const name = this.#name(field, scope);
    const path = `${scope}.${name}`;
    const [jsonName, packed] = ["json_name", "packed"].map((option) => optionValue(field, option));
    const proto = create(wkt.FieldDescriptorProtoSchema, {
      name,
      number,
      label: label === "repeated" || mapKey ? Label.REPEATED : label === "required" ? Label.REQUIRED : Label.OPTIONAL,
      jsonName: jsonName === undefined ? protoCamelCase(name) : unquote(printValue(jsonName)),
    });
    if (this.#syntax === "proto3" && label === "optional") proto.proto3Optional = true;
    if (this.#syntax === "proto3" && field.group) this.#report(path, "is a group: use a message, or proto2");
    if (packed !== undefined) proto.options = create(wkt.FieldOptionsSchema, { packed: packed === "true" });
    if (number < 1 || number > FIELD_NUMBER_MAX) this.#broken.add(proto);
    this.#links.push(() => this.#linkField(proto, field, owner, path));
    return this.#withOptions(proto, wkt.FieldOptionsSchema, field.options, path);
  }

  #linkField(proto: wkt.FieldDescriptorProto, field: Field, owner: Block, path: string): void {
    const type: TypeName = field.mapKey ? { written: entryName(proto.name) } : field.type;
    const scalar = SCALARS.get(type.written);
    if (scalar === undefined) {
      type.resolved = this.#symbols.resolveType(type.written, path, this.#report);
      if (type.resolved === undefined) return void this.#broken.add(proto);
      proto.typeName = type.resolved;
    }
    const [message, constants] = [this.#symbols.messages.get(proto.typeName), this.#symbols.enums.get(proto.typeName)?.value];
    proto.type = scalar ?? (constants ? Type.ENUM : field.group ? Type.GROUP : Type.MESSAGE);
    if (message?.options?.mapEntry) {
      const isLocal = this.#symbols.origins.get(proto.typeName) === this.proto.name;
      if (proto.label !== Label.REPEATED || owner.kind !== "message" || !isLocal || field.group) {
        this.#report(path, "cannot be a map: wrap the map in a message");
        this.#broken.add(proto);
      }
      // This action runs after the value of the entry is linked.
      this.#links.push(() => message.field.some((part) => this.#broken.has(part)) && this.#broken.add(proto));
    }
    const literal = optionValue(field, "default");
    if (literal === undefined) return;
    if (this.#syntax === "proto3" || proto.label === Label.REPEATED) return this.#report(path, "cannot have a default value: remove it");
    const value = defaultValue(proto.type, printValue(literal), constants, this.#spend);
    if (value === undefined) this.#report(path, "has an invalid default value: change or remove it");
    else proto.defaultValue = value;
  }

  #extensions(parent: Block, scope: string): wkt.FieldDescriptorProto[] {
    return children(parent, "extend").flatMap((block) => {
      const fields = block.fields.map((field) => this.#field(field, block, scope));
      this.#links.push(() => {
        const extendee = block.extendee = this.#symbols.resolveType(block.name, `${scope}.extend`, this.#report);
        for (const field of fields) {
          const isAdded = extendee &&
            this.#symbols.addExtension(Object.assign(field, { extendee }), `${scope}.${field.name}`, this.#report);
          if (!isAdded) this.#broken.add(field);
        }
      });
      return fields;
    });
  }

  #enum(block: Block, scope: string): wkt.EnumDescriptorProto {
    const name = this.#name(block, scope);
    const path = `${scope}.${name}`;
    if (block.constants.length === 0) this.#report(path, "is empty: add a constant");
    checkNumbers(block, block.constants, path, this.#spend, this.#report);
    const constants = block.constants.length > 0 ? block.constants : [{ name: `${name}_UNSPECIFIED`, number: 0, options: [] }];
    const value = constants.map((constant) => {
      const proto = create(wkt.EnumValueDescriptorProtoSchema, { name: this.#name(constant, path), number: constant.number });
      return this.#withOptions(proto, wkt.EnumValueOptionsSchema, constant.options, path);
    });
    const proto = create(wkt.EnumDescriptorProtoSchema, { name, value, ...typeDetails(block) });
    this.#links.push(() => {
      const enumType = proto.options?.features?.enumType || this.proto.options?.features?.enumType;
      if (this.proto.syntax === "" || enumType === wkt.FeatureSet_EnumType.CLOSED) return;
      const zero = proto.value.findIndex(({ number }) => number === 0);
      // Normalization puts negative numbers first, so they are no defect.
      if (zero < 0 || proto.value[0]!.number > 0) this.#report(path, "has no default: put a constant with the number 0 first");
      if (zero > 0) proto.value.unshift(...proto.value.splice(zero, 1));
    });
    return this.#withOptions(proto, wkt.EnumOptionsSchema, block.options, path);
  }

  #service(block: Block, scope: string): wkt.ServiceDescriptorProto {
    const name = this.#name(block, scope);
    const path = `${scope}.${name}`;
    const method = block.methods.map((source) => {
      const proto = create(wkt.MethodDescriptorProtoSchema, { name: this.#name(source, path) });
      if (source.sides[0]!.stream) proto.clientStreaming = true;
      if (source.sides[1]!.stream) proto.serverStreaming = true;
      const resolve = ({ type }: { type: TypeName }) => {
        type.resolved = this.#symbols.resolveType(type.written, path, this.#report);
        const message = this.#symbols.messages.get(type.resolved ?? "");
        if (message && !message.options?.mapEntry) return type.resolved;
        if (type.resolved) this.#report(`${path}.${proto.name}`, `uses ${type.written}: use a message`);
        this.#broken.add(proto);
        return "";
      };
      this.#links.push(() => Object.assign(proto, { inputType: resolve(source.sides[0]!), outputType: resolve(source.sides[1]!) }));
      return this.#withOptions(proto, wkt.MethodOptionsSchema, source.options, path);
    });
    return this.#withOptions(create(wkt.ServiceDescriptorProtoSchema, { name, method }), wkt.ServiceOptionsSchema, block.options, path);
  }

  #name({ name }: { name: string }, scope: string): string {
    if (/^[a-z_]\w*$/i.test(name)) return name;
    this.#report(`${scope}.${name}`, "has an invalid name: start with a letter, and use letters, digits and underscores");
    return safeName(name);
  }

  #withOptions<T extends { options?: Message | undefined }>(owner: T, type: DescMessage, options: Option[], scope: string): T {
    if (options.length === 0) return owner;
    const features = featuresOf(options);
    if (features && this.#syntax.startsWith("proto")) this.#report(scope, 'has features: replace the syntax with edition = "2023"');
    else if (features) {
      this.#spend(100);
      this.#hasFeatures = true;
      Object.assign(owner.options ??= create(type), { features });
    }
    const encoded = this.#syntax.startsWith("proto") ? options.filter(({ path }) => path[0] !== "features") : options;
    this.optionSites.push({ owner, type, options: encoded, scope, report: this.#report });
    return owner;
  }
}

function mapEntry({ name, type }: Field, key: string): Block {
  return newBlock("message", entryName(safeName(name)), {
    options: [{ path: ["map_entry"], value: "true" }],
    fields: [
      { label: "", type: { written: key }, name: "key", number: 1, options: [] },
      { label: "", type, name: "value", number: 2, options: [] },
    ],
  });
}

/** Returns the parts that the descriptors of messages and enums share. */
function typeDetails(block: Block) {
  const items = block.reserved.flat();
  const ranges = items.filter((item) => typeof item !== "string");
  const visibility = VISIBILITIES.get(block.visibility ?? "");
  return {
    reservedName: items.filter((item) => typeof item === "string").map(unquote),
    reservedRange: ranges.map(block.kind === "enum" ? ({ start, end }) => ({ start, end }) : withoutEnd),
    ...(visibility && { visibility }),
  };
}

/** The ranges of a message exclude their end in a descriptor. */
function withoutEnd({ start, end }: Range): Range {
  return { start, end: Math.min(end, FIELD_NUMBER_MAX) + 1 };
}
