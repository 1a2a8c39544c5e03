/** Turns a FileDescriptorProto, which some serializers register in base64, into a syntax tree. */

import { createRegistry, type DescMessage, fromBinary, type Message, type Registry, toBinary } from "@bufbuild/protobuf";
import { protoCamelCase } from "@bufbuild/protobuf/reflect";
import { toText } from "@bufbuild/protobuf/txtpb";
import { base64Decode } from "@bufbuild/protobuf/wire";
import * as wkt from "@bufbuild/protobuf/wkt";
import { InvalidSchema } from "../format.ts";
import { explained, type Spend } from "./limits.ts";
import { IDENTIFIER, Parser } from "./parse.ts";
import { RecordCost } from "./record_cost.ts";
import { canonicalString, quote } from "./strings.ts";
import { type Block, type Field, FIELD_NUMBER_MAX, isBraces, newBlock, type Option, type ProtoFile, type Value } from "./tree.ts";

const { FieldDescriptorProto_Label: Label, FieldDescriptorProto_Type: Type } = wkt;
const DESCRIPTOR_TYPES = createRegistry(wkt.file_google_protobuf_descriptor);
const INVALID = "the schema is neither .proto text nor a valid FileDescriptorProto in base64";

/** Every statement of .proto text has a character that base64 lacks. */
export function isDescriptor(text: string): boolean {
  return text.trim() !== "" && !/[^A-Za-z\d+/=\r\n]/.test(text.trim());
}

export function readDescriptor(text: string, spend: Spend): wkt.FileDescriptorProto {
  return explained(InvalidSchema, INVALID, () => {
    spend(2 * text.length);
    const bytes = base64Decode(text);
    new RecordCost(DESCRIPTOR_TYPES, spend).binary(wkt.FileDescriptorProtoSchema, [bytes]);
    return fromBinary(wkt.FileDescriptorProtoSchema, bytes);
  });
}

export class TreeBuilder {
  readonly file: ProtoFile;
  hasCustomOptions = false;
  readonly #proto3: boolean;
  readonly #registry: Registry;
  readonly #spend: Spend;

  /** @param registry the declarations of custom options. */
  constructor(proto: wkt.FileDescriptorProto, registry: Registry, spend: Spend) {
    [this.#proto3, this.#registry, this.#spend] = [proto.syntax === "proto3", registry, spend];
    if (!["", "proto2", "proto3"].includes(proto.syntax)) throw new InvalidSchema("editions are not supported: use proto2 or proto3");
    const [open, weak] = [new Set(proto.publicDependency), new Set(proto.weakDependency)];
    const body = explained(InvalidSchema, INVALID, () => {
      const block = this.#scope(newBlock("file", ""), proto, proto.messageType);
      return { ...block, blocks: [...block.blocks, ...proto.service.map((service) => this.#service(service))] };
    });
    this.file = {
      syntax: this.#proto3 ? "proto3" : "",
      package: dotted(proto.package),
      imports: proto.dependency.map((path, index) => ({ path, modifier: open.has(index) ? "public" : weak.has(index) ? "weak" : "" })),
      body,
    };
  }

  /** Fills the block of a file or message. Map entries stay declared messages, so that all messages keep their indexes. */
  #scope(block: Block, proto: wkt.FileDescriptorProto | wkt.DescriptorProto, nested: wkt.DescriptorProto[]): Block {
    const messages = new Map(nested.map((message) => [message.name, this.#message(message)]));
    if (messages.size < nested.length) throw new Error("two messages have the same name");
    const { field: fields = [], oneofDecl = [] } = "field" in proto ? proto : {};
    const oneofs = oneofDecl.map((oneof) => newBlock("oneof", word(oneof.name), { options: this.#options(oneof) }));
    for (const field of fields) {
      const owner = Object.hasOwn(field, "oneofIndex") && !field.proto3Optional ? oneofs[field.oneofIndex] : block;
      if (!owner) throw new Error(`the oneof of ${field.name} is missing`);
      owner.fields.push(this.#field(field, owner, messages));
    }
    const extended = new Map(proto.extension.map(({ extendee }) => [extendee, newBlock("extend", dotted(extendee))]));
    for (const field of proto.extension) extended.get(field.extendee)!.fields.push(this.#field(field, block, messages));
    [...messages.values()].forEach(({ name, options }, index) => {
      if (name === nested[index]!.name || options.some(({ path }) => path[0] === "map_entry")) return;
      throw new InvalidSchema(`the message ${name} follows a group, so its index would change: declare it before all groups`);
    });
    const enums = proto.enumType.map((item) => this.#enum(item));
    const blocks = [...oneofs.filter((oneof) => oneof.fields.length > 0), ...extended.values(), ...messages.values(), ...enums];
    return { ...block, options: this.#options(proto), blocks };
  }

  #message(proto: wkt.DescriptorProto): Block {
    const range = ({ start, end }: { start: number; end: number }) => ({ start, end: Math.min(end - 1, FIELD_NUMBER_MAX) });
    const block = newBlock("message", word(proto.name), {
      reserved: [...proto.reservedRange.map(range), ...proto.reservedName.map(quote)].map((item) => [item]),
      extensions: proto.extensionRange.map((item) => ({ ranges: [range(item)], options: this.#options(item) })),
    });
    return this.#scope(block, proto, proto.nestedType);
  }

  /** Removes the type of a group from `messages`. */
  #field(proto: wkt.FieldDescriptorProto, owner: Block, messages: Map<string, Block>): Field {
    const { name, number, type, typeName, jsonName, defaultValue: value } = proto;
    const options = this.#options(proto);
    if (Object.hasOwn(proto, "defaultValue")) {
      this.#spend(4 * value.length);
      const literal = type === Type.BYTES
        ? canonicalString(`"${value}"`)
        : type === Type.STRING || /[^\w.+-]/.test(value)
        ? quote(value)
        : value;
      options.push({ path: ["default"], value: literal });
    }
    if (jsonName !== "" && jsonName !== protoCamelCase(name)) options.push({ path: ["json_name"], value: quote(jsonName) });
    const group = type === Type.GROUP ? messages.get(typeName.split(".").at(-1)!) : undefined;
    if (type === Type.GROUP && !messages.delete(group?.name ?? "")) throw new Error(`the type of the group ${name} is missing`);
    const isPlain = proto.label === Label.OPTIONAL && (owner.kind === "oneof" || (this.#proto3 && !proto.proto3Optional));
    const label = isPlain ? "" : Label[proto.label].toLowerCase();
    return { label, type: { written: dotted(typeName) || Type[type].toLowerCase() }, name: word(name), number, options, group };
  }

  #enum(proto: wkt.EnumDescriptorProto): Block {
    return newBlock("enum", word(proto.name), {
      options: this.#options(proto),
      reserved: [...proto.reservedRange, ...proto.reservedName.map(quote)].map((item) => [item]),
      constants: proto.value.map((value) => ({ name: word(value.name), number: value.number, options: this.#options(value) })),
    });
  }

  #service(proto: wkt.ServiceDescriptorProto): Block {
    const side = (stream: boolean, type: string) => ({ stream, type: { written: dotted(type) } });
    const methods = proto.method.map((method) => ({
      name: word(method.name),
      sides: [side(method.clientStreaming, method.inputType), side(method.serverStreaming, method.outputType)],
      options: this.#options(method),
    }));
    return newBlock("service", word(proto.name), { options: this.#options(proto), methods });
  }

  #options({ options }: { options?: Message | undefined }): Option[] {
    if (!options) return [];
    if (options.$unknown) this.hasCustomOptions = true;
    const type: DescMessage = DESCRIPTOR_TYPES.getMessage(options.$typeName)!;
    new RecordCost(this.#registry, this.#spend).binary(type, [toBinary(type, options)]);
    return new Parser(toText(type, options, { registry: this.#registry }), this.#spend).entries("", 0)
      .map(({ path, value }) => ({ path: [path[0]!.replace(/^\[(.*)\]$/, "($1)")], value: withLists(value) }));
  }
}

/** Joins the values of each repeated field, which the library prints one by one. */
function withLists(value: Value): Value {
  if (!isBraces(value)) return value;
  const lists = new Map<string, Value[]>(value.entries.map(({ path }) => [path[0]!, []]));
  for (const entry of value.entries) lists.get(entry.path[0]!)!.push(withLists(entry.value));
  return { entries: Array.from(lists, ([name, list]) => ({ path: [name], value: list.length === 1 ? list[0]! : list })) };
}

/** Returns a name that cannot add statements to the printed text. */
function word(name: string): string {
  if (IDENTIFIER.test(name)) return name;
  throw new InvalidSchema(`the descriptor has the invalid name ${quote(name.slice(0, 50))}: use letters, digits and underscores`);
}

function dotted(name: string): string {
  return /[^\w.]/.test(name) ? word(name) : name;
}
