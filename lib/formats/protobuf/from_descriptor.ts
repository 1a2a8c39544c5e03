/**
 * Turns a FileDescriptorProto, which some serializers register in base64, into a syntax tree. It loses the same details as Confluent's
 * registry, because a lookup must find the text that this registry stored for the same descriptor.
 */

import { createRegistry, fromBinary, type Message } from "@bufbuild/protobuf";
import { protoCamelCase } from "@bufbuild/protobuf/reflect";
import { toText } from "@bufbuild/protobuf/txtpb";
import { base64Decode, BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import * as wkt from "@bufbuild/protobuf/wkt";
import { InvalidSchema } from "../format.ts";
import { explained, type Spend } from "./limits.ts";
import { Parser } from "./parse.ts";
import { RecordCost } from "./record_cost.ts";
import { defaultLiteral, escapedBytes, quote, WORD } from "./strings.ts";
import { type Block, type Field, isBraces, newBlock, type Option, type ProtoFile } from "./tree.ts";

const { FieldDescriptorProto_Label: Label, FieldDescriptorProto_Type: Type } = wkt;
const DESCRIPTOR_TYPES = createRegistry(wkt.file_google_protobuf_descriptor);
const INVALID = "the schema is neither .proto text nor a valid FileDescriptorProto in base64";

/** The options and parts of options that stay in the text, in their order. */
const KEPT = `ctype packed jstype java_package java_outer_classname java_multiple_files java_generate_equals_and_hash java_string_check_utf8
  optimize_for go_package cc_generic_services java_generic_services py_generic_services no_standard_descriptor_accessor allow_alias deprecated
  cc_enable_arenas objc_class_prefix csharp_namespace swift_prefix php_class_prefix php_namespace php_metadata_namespace ruby_package map_entry
  idempotency_level debug_redact retention targets edition_defaults edition value declaration number full_name type reserved repeated features
  field_presence enum_type repeated_field_encoding utf8_validation message_encoding json_format feature_support edition_introduced
  edition_deprecated deprecation_warning edition_removed verification`.split(/\s+/);

/** Returns the syntax tree of .proto text or of a descriptor. */
export function readTree(text: string, spend: Spend): ProtoFile {
  return isDescriptor(text) ? new TreeBuilder(readDescriptor(text, spend), spend).file : new Parser(text, spend).file();
}

/** Every statement of .proto text has a character that base64 lacks. */
function isDescriptor(text: string): boolean {
  return text.trim() !== "" && !/[^A-Za-z\d+/=\r\n]/.test(text.trim());
}

function readDescriptor(text: string, spend: Spend): wkt.FileDescriptorProto {
  return explained(InvalidSchema, INVALID, () => {
    spend(2 * text.length);
    const bytes = base64Decode(text);
    new RecordCost(DESCRIPTOR_TYPES, spend).binary(wkt.FileDescriptorProtoSchema, [bytes]);
    return fromBinary(wkt.FileDescriptorProtoSchema, bytes);
  });
}

class TreeBuilder {
  readonly file: ProtoFile;
  readonly #proto3: boolean;
  readonly #spend: Spend;

  constructor(proto: wkt.FileDescriptorProto, spend: Spend) {
    [this.#proto3, this.#spend] = [proto.syntax === "proto3", spend];
    if (!["", "proto2", "proto3", "editions"].includes(proto.syntax)) throw new InvalidSchema(`${INVALID}: its syntax is unknown`);
    const [open, weak] = [new Set(proto.publicDependency), new Set(proto.weakDependency)];
    const body = explained(InvalidSchema, INVALID, () => {
      const block = this.#scope(newBlock("file", ""), proto, proto.messageType);
      return { ...block, blocks: [...block.blocks, ...proto.service.map((service) => this.#service(service))] };
    });
    this.file = {
      syntax: proto.syntax === "editions" ? "" : proto.syntax,
      package: proto.package && word(proto.package),
      imports: proto.dependency.map((path, index) => ({ path, modifier: open.has(index) ? "public" : weak.has(index) ? "weak" : "" })),
      body,
    };
  }

  /** Fills the block of a file or message. Map entries stay declared messages, so that all messages keep their indexes. */
  #scope(block: Block, proto: wkt.FileDescriptorProto | wkt.DescriptorProto, nested: wkt.DescriptorProto[]): Block {
    const messages = nested.map((message) => this.#message(message));
    const { field: fields = [], oneofDecl = [] } = "field" in proto ? proto : {};
    const oneofs = oneofDecl.map((oneof) => newBlock("oneof", word(oneof.name), { options: this.#options(oneof) }));
    for (const field of fields) {
      const owner = Object.hasOwn(field, "oneofIndex") && !field.proto3Optional ? oneofs[field.oneofIndex] : block;
      if (!owner) throw new Error(`the oneof of ${field.name} is missing`);
      owner.fields.push(this.#field(field, owner));
    }
    const extended = new Map(proto.extension.map(({ extendee }) => [extendee, newBlock("extend", word(extendee))]));
    for (const field of proto.extension) extended.get(field.extendee)!.fields.push(this.#field(field, block));
    const enums = proto.enumType.map((item) => this.#enum(item));
    const blocks = [...oneofs.filter((oneof) => oneof.fields.length > 0), ...extended.values(), ...messages, ...enums];
    return { ...block, options: this.#options(proto), blocks };
  }

  #message(proto: wkt.DescriptorProto): Block {
    const range = ({ start, end }: { start: number; end: number }) => ({ start, end: end - 1 });
    const block = newBlock("message", word(proto.name), {
      reserved: [...proto.reservedRange.map(range), ...proto.reservedName.map(quote)].map((item) => [item]),
      extensions: proto.extensionRange.map((item) => ({ ranges: [range(item)], options: this.#options(item) })),
    });
    return this.#scope(block, proto, proto.nestedType);
  }

  /** A group becomes a field with a message type. */
  #field(proto: wkt.FieldDescriptorProto, owner: Block): Field {
    const { name, number, type, typeName, jsonName, defaultValue: value } = proto;
    const options = this.#options(proto);
    if (Object.hasOwn(proto, "defaultValue") && !this.#proto3) {
      this.#spend(4 * value.length);
      const literal = type === Type.BYTES ? `"${escapedBytes(`"${value}"`)}"` : quote(value);
      options.push({ path: ["default"], value: defaultLiteral(type === Type.STRING, literal) });
    }
    if (Object.hasOwn(proto, "jsonName") && jsonName !== protoCamelCase(name)) {
      options.push({ path: ["json_name"], value: quote(jsonName) });
    }
    const isPlain = proto.label === Label.OPTIONAL && (owner.kind === "oneof" || (this.#proto3 && !proto.proto3Optional));
    const label = isPlain ? "" : Label[proto.label].toLowerCase();
    return { label, type: { written: word(typeName || Type[type].toLowerCase()) }, name: word(name), number, options };
  }

  #enum(proto: wkt.EnumDescriptorProto): Block {
    return newBlock("enum", word(proto.name), {
      options: this.#options(proto),
      reserved: [...proto.reservedRange, ...proto.reservedName.map(quote)].map((item) => [item]),
      constants: proto.value.map((value) => ({ name: word(value.name), number: value.number, options: this.#options(value) })),
    });
  }

  #service(proto: wkt.ServiceDescriptorProto): Block {
    const side = (stream: boolean, type: string) => ({ stream, type: { written: word(type) } });
    const methods = proto.method.map((method) => ({
      name: word(method.name),
      sides: [side(method.clientStreaming, method.inputType), side(method.serverStreaming, method.outputType)],
      options: this.#options(method),
    }));
    return newBlock("service", word(proto.name), { options: this.#options(proto), methods });
  }

  #options({ options }: { options?: Message | undefined }): Option[] {
    if (!options) return [];
    const type = DESCRIPTOR_TYPES.getMessage(options.$typeName)!;
    const standard = kept(new Parser(toText(type, options), this.#spend).entries("", 0));
    const target = /^(File|Message|Field|Enum|EnumValue)Options$/.exec(type.name)?.[1]?.replace("Value", "_value").toLowerCase();
    const parts = options.$unknown?.filter(({ no, wireType }) => target && no === 1088 && wireType === WireType.LengthDelimited) ?? [];
    const entries = this.#meta(parts.map(({ data }) => new BinaryReader(data).bytes()));
    return entries.length === 0 ? standard : [...standard, { path: [`(confluent.${target}_meta)`], value: { entries } }];
  }

  /** Returns the fields of a `confluent.Meta`, the only custom option that stays in the text. */
  #meta(parts: Uint8Array[]): Option[] {
    const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
    const text = (bytes?: Uint8Array) => quote(decoder.decode(bytes));
    const strings = (bytes: Uint8Array, ...names: string[]) => {
      const values = this.#delimitedFields([bytes]);
      return names.map((name, index) => ({ path: [name], value: text(values.get(index + 1)?.at(-1)) }));
    };
    const isSet = ({ value }: Option) => value !== '""' && !(Array.isArray(value) && value.length === 0);
    const values = this.#delimitedFields(parts);
    const params = (values.get(2) ?? []).map((bytes) => strings(bytes, "key", "value"))
      .map((pair) => ({ entries: /^"(?:precision|scale)"$/.test(pair[0]!.value) ? pair.reverse() : pair }));
    const rules = (values.get(4) ?? []).map((bytes) => ({ entries: strings(bytes, "name", "doc", "expr", "sql").filter(isSet) }));
    return [
      { path: ["doc"], value: text(values.get(1)?.at(-1)) },
      { path: ["params"], value: params },
      { path: ["tags"], value: (values.get(3) ?? []).map(text) },
      { path: ["rules"], value: rules.filter(({ entries }) => entries.length > 0) },
    ].filter(isSet);
  }

  #delimitedFields(parts: Uint8Array[]): Map<number, Uint8Array[]> {
    const values = new Map<number, Uint8Array[]>();
    for (const reader of parts.map((part) => new BinaryReader(part))) {
      while (reader.pos < reader.len) {
        this.#spend(100);
        const [number, wireType] = reader.tag();
        if (wireType !== WireType.LengthDelimited) reader.skip(wireType, number);
        else (values.get(number) ?? values.set(number, []).get(number)!).push(reader.bytes());
      }
    }
    return values;
  }
}

function kept(options: readonly Option[]): Option[] {
  const rank = ({ path }: Option) => KEPT.indexOf(path[0]!);
  return options.filter((option) => rank(option) >= 0).sort((a, b) => rank(a) - rank(b))
    .map(({ path, value }) => ({ path, value: isBraces(value) ? { entries: kept(value.entries) } : value }));
}

/** Returns a name that cannot add statements to the printed text. */
function word(name: string): string {
  if (WORD.test(name)) return name;
  throw new InvalidSchema(`the descriptor has the invalid name ${quote(name.slice(0, 50))}: use letters, digits and underscores`);
}
