/** Builds the descriptor of one file from its syntax tree, and resolves its type names. */

import { create, type DescMessage, type Message, ScalarType } from "@bufbuild/protobuf";
import { protoCamelCase } from "@bufbuild/protobuf/reflect";
import * as wkt from "@bufbuild/protobuf/wkt";
import { checkJsonNames, checkMapEntry, checkNumbers, refuse } from "./checks.ts";
import type { Spend } from "./limits.ts";
import { defaultValue, type OptionSite } from "./options.ts";
import { printValue } from "./print.ts";
import { unquote } from "./strings.ts";
import type { Symbols } from "./symbols.ts";
import { type Block, children, entryName, type Field, newBlock, type Option, optionValue, type ProtoFile, type TypeName } from "./tree.ts";

const { FieldDescriptorProto_Label: Label, FieldDescriptorProto_Type: Type } = wkt;
const SCALARS = new Map(Object.entries(ScalarType).map(([name, type]) => [name.toLowerCase(), type as number]));

export class DescriptorBuilder {
  readonly proto: wkt.FileDescriptorProto;
  /** Options can be encoded only after all types are complete. */
  readonly optionSites: OptionSite[] = [];
  /** Actions that need all declarations of the file. */
  readonly #links: (() => void)[] = [];
  readonly #proto3: boolean;
  readonly #symbols: Symbols;
  readonly #spend: Spend;

  constructor(name: string, { syntax, package: packageName, imports, body }: ProtoFile, symbols: Symbols, spend: Spend) {
    [this.#proto3, this.#symbols, this.#spend] = [syntax === "proto3", symbols, spend];
    const scope = packageName && `.${packageName}`;
    const modifiers = new Map(imports.map(({ path, modifier }) => [path, modifier]));
    const indexes = (kind: string) => [...modifiers.values()].flatMap((modifier, index) => modifier === kind ? [index] : []);
    this.proto = create(wkt.FileDescriptorProtoSchema, {
      name,
      ...(packageName && { package: packageName }),
      ...(this.#proto3 && { syntax }),
      dependency: [...modifiers.keys()],
      publicDependency: indexes("public"),
      weakDependency: indexes("weak"),
      messageType: this.#messages(body, scope),
      enumType: children(body, "enum").map((block) => this.#enum(block, scope)),
      service: children(body, "service").map((block) => this.#service(block, scope)),
      extension: this.#extensions(body, scope),
    });
    this.#withOptions(this.proto, wkt.FileOptionsSchema, body.options, scope);
    symbols.addFile(this.proto);
    for (const link of this.#links) link();
  }

  /** Returns the declared messages first, so that their indexes do not depend on the position of groups and maps. */
  #messages(parent: Block, scope: string): wkt.DescriptorProto[] {
    const fields = [parent, ...children(parent, "oneof"), ...children(parent, "extend")].flatMap((block) => block.fields);
    const implied = fields.flatMap((field) => field.group ?? (field.mapKey ? mapEntry(field, field.mapKey) : []));
    return [...children(parent, "message"), ...implied].map((block) => this.#message(block, `${scope}.${block.name}`));
  }

  #message(block: Block, scope: string): wkt.DescriptorProto {
    const oneofs = children(block, "oneof");
    const fields = [block, ...oneofs].flatMap((part) => part.fields);
    checkNumbers(block, fields, scope, this.#spend);
    const proto = create(wkt.DescriptorProtoSchema, {
      name: block.name,
      field: block.fields.map((field) => this.#field(field, scope)),
      nestedType: this.#messages(block, scope),
      enumType: children(block, "enum").map((inner) => this.#enum(inner, scope)),
      extension: this.#extensions(block, scope),
      ...reservations(block, 1),
    });
    for (const { ranges, options } of block.extensions) {
      if (this.#proto3) refuse(scope, "has an extension range: remove it, or use proto2");
      for (const { start, end } of ranges) {
        this.#spend(printValue({ entries: options }).length * 10);
        const range = create(wkt.DescriptorProto_ExtensionRangeSchema, { start, end: end + 1 });
        proto.extensionRange.push(this.#withOptions(range, wkt.ExtensionRangeOptionsSchema, options, scope));
      }
    }
    const addOneof = (name: string, options: Option[]) =>
      proto.oneofDecl.push(this.#withOptions(create(wkt.OneofDescriptorProtoSchema, { name }), wkt.OneofOptionsSchema, options, scope)) - 1;
    for (const oneof of oneofs) {
      if (oneof.fields.length === 0) refuse(`${scope}.${oneof.name}`, "is empty: add a field");
      const oneofIndex = addOneof(oneof.name, oneof.options);
      for (const field of oneof.fields) proto.field.push(Object.assign(this.#field(field, scope), { oneofIndex }));
    }
    const names = [...fields, ...oneofs].map(({ name }) => name);
    checkJsonNames(names.map(protoCamelCase), scope);
    checkJsonNames(proto.field.map(({ jsonName }) => jsonName), scope);
    const taken = new Set(names);
    // Each optional field of proto3 has its own oneof, after the declared ones.
    for (const field of proto.field.filter(({ proto3Optional }) => proto3Optional)) {
      let name = `_${field.name}`;
      while (taken.has(name)) name = `X${name}`;
      field.oneofIndex = addOneof(name, []);
    }
    if (optionValue(block, "map_entry") === "true") {
      checkMapEntry(block, scope);
      proto.options = create(wkt.MessageOptionsSchema, { mapEntry: true });
    }
    return this.#withOptions(proto, wkt.MessageOptionsSchema, block.options, scope);
  }

  #field(field: Field, scope: string): wkt.FieldDescriptorProto {
    const { name, number, label, mapKey } = field;
    const path = `${scope}.${name}`;
    const [jsonName, packed, fallback] = ["json_name", "packed", "default"].map((option) => optionValue(field, option));
    const proto = create(wkt.FieldDescriptorProtoSchema, {
      name,
      number,
      label: label === "repeated" || mapKey ? Label.REPEATED : label === "required" ? Label.REQUIRED : Label.OPTIONAL,
      jsonName: jsonName === undefined ? protoCamelCase(name) : unquote(printValue(jsonName)),
    });
    if (this.#proto3 && label === "optional") proto.proto3Optional = true;
    if (packed !== undefined) proto.options = create(wkt.FieldOptionsSchema, { packed: packed === "true" });
    this.#links.push(() => {
      const type: TypeName = mapKey ? { written: entryName(name) } : field.type;
      const scalar = SCALARS.get(type.written);
      if (scalar === undefined) proto.typeName = type.resolved = this.#symbols.resolveType(type.written, path);
      const constants = this.#symbols.enums.get(proto.typeName)?.value;
      proto.type = scalar ?? (field.group ? Type.GROUP : constants ? Type.ENUM : Type.MESSAGE);
      if (fallback === undefined) return;
      if (this.#proto3 || proto.label === Label.REPEATED) refuse(path, "cannot have a default value: remove it");
      this.#spend(50 + (constants?.length ?? 0));
      proto.defaultValue = defaultValue(proto.type, printValue(fallback), constants, path);
    });
    return this.#withOptions(proto, wkt.FieldOptionsSchema, field.options, path);
  }

  #extensions(parent: Block, scope: string): wkt.FieldDescriptorProto[] {
    return children(parent, "extend").flatMap((block) => {
      const fields = block.fields.map((field) => this.#field(field, scope));
      this.#links.push(() => {
        const extendee = block.extendee = this.#symbols.resolveType(block.name, `${scope}.extend`);
        for (const field of fields) this.#symbols.addExtension(Object.assign(field, { extendee }), `${scope}.${field.name}`);
      });
      return fields;
    });
  }

  #enum(block: Block, scope: string): wkt.EnumDescriptorProto {
    const path = `${scope}.${block.name}`;
    if (block.constants.length === 0) refuse(path, "is empty: add a constant");
    if (this.#proto3 && block.constants[0]!.number !== 0) refuse(path, "has no default: put a constant with the number 0 first");
    checkNumbers(block, block.constants, path, this.#spend);
    const value = block.constants.map(({ name, number, options }) =>
      this.#withOptions(create(wkt.EnumValueDescriptorProtoSchema, { name, number }), wkt.EnumValueOptionsSchema, options, path)
    );
    const proto = create(wkt.EnumDescriptorProtoSchema, { name: block.name, value, ...reservations(block, 0) });
    return this.#withOptions(proto, wkt.EnumOptionsSchema, block.options, path);
  }

  #service(block: Block, scope: string): wkt.ServiceDescriptorProto {
    const path = `${scope}.${block.name}`;
    const method = block.methods.map(({ name, sides: [request, response], options }) => {
      const proto = create(wkt.MethodDescriptorProtoSchema, { name });
      if (request!.stream) proto.clientStreaming = true;
      if (response!.stream) proto.serverStreaming = true;
      const resolve = (type: TypeName) => type.resolved = this.#symbols.resolveType(type.written, path);
      this.#links.push(() => Object.assign(proto, { inputType: resolve(request!.type), outputType: resolve(response!.type) }));
      return this.#withOptions(proto, wkt.MethodOptionsSchema, options, path);
    });
    const proto = create(wkt.ServiceDescriptorProtoSchema, { name: block.name, method });
    return this.#withOptions(proto, wkt.ServiceOptionsSchema, block.options, path);
  }

  #withOptions<T extends { options?: Message | undefined }>(owner: T, type: DescMessage, options: Option[], scope: string): T {
    if (options.length > 0) this.optionSites.push({ owner, type, options, scope });
    return owner;
  }
}

function mapEntry({ name, type }: Field, key: string): Block {
  return newBlock("message", entryName(name), {
    options: [{ path: ["map_entry"], value: "true" }],
    fields: [
      { label: "", type: { written: key }, name: "key", number: 1, options: [] },
      { label: "", type, name: "value", number: 2, options: [] },
    ],
  });
}

/** @param endOffset 1 for messages, whose ranges exclude their end in a descriptor. */
function reservations(block: Block, endOffset: number) {
  const items = block.reserved.flat();
  return {
    reservedName: items.filter((item) => typeof item === "string").map(unquote),
    reservedRange: items.filter((item) => typeof item !== "string").map(({ start, end }) => ({ start, end: end + endOffset })),
  };
}
