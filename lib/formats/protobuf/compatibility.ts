/** Compares two schemas by the rules that Confluent documents for Protobuf. Messages match by name, and fields by number. */

import {
  type DescriptorProto,
  type FieldDescriptorProto,
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as Type,
} from "@bufbuild/protobuf/wkt";
import type { Incompatibility, SchemaNames } from "../format.ts";
import type { Linked } from "./link.ts";

const PROBLEMS_MAX = 100;

/** Types that can replace each other. */
const FAMILIES: readonly (readonly Type[])[] = [
  [Type.INT32, Type.UINT32, Type.INT64, Type.UINT64, Type.BOOL, Type.ENUM],
  [Type.SINT32, Type.SINT64],
  [Type.FIXED32, Type.SFIXED32],
  [Type.FIXED64, Type.SFIXED64],
  [Type.STRING, Type.BYTES],
];

type Report = (rule: string, member: string, message: string) => void;

export function problemsReading(reader: Linked, writer: Linked, names: SchemaNames): Incompatibility[] {
  const [readerPackage, writerPackage] = [reader.file.proto.package, writer.file.proto.package];
  if (readerPackage !== writerPackage) {
    const message = `the package is "${readerPackage}" in ${names.reader} but "${writerPackage}" in ${names.writer}: keep the package`;
    return [{ rule: "PACKAGE_CHANGED", path: "package", message }];
  }
  const problems: Incompatibility[] = [];
  const [readable, written] = [reader.symbols.messages, writer.symbols.messages];
  const isEntry = (message: DescriptorProto | undefined) => message?.options?.mapEntry === true;
  const shortName = (name: string) => name.slice(name.startsWith(`.${writerPackage}.`) ? writerPackage.length + 2 : 1);
  // The set grows by the imported messages that both schemas use.
  const pending = new Set(
    [...written.keys()].filter((name) => writer.symbols.origins.get(name) === writer.file.proto.name && !isEntry(written.get(name))),
  );
  const compare = (ours: DescriptorProto, theirs: DescriptorProto, path: string) => {
    const report: Report = (rule, member, message) => problems.push({ rule, path: `${path}.${member}`, message });
    compareRequired(ours, theirs, names, report);
    compareOneofs(ours, theirs, names, report);
    const old = byNumber(theirs);
    for (const field of ours.field) {
      const other = old.get(field.number);
      if (!other) continue;
      const [ourType, theirType] = [readable.get(field.typeName), written.get(other.typeName)];
      if (isEntry(ourType) && isEntry(theirType)) compare(ourType!, theirType!, `${path}.${field.name}`);
      else if (ourType && field.type === other.type && field.typeName === other.typeName) pending.add(field.typeName);
      else compareTypes(field, other, names, report);
    }
  };
  for (const name of pending) {
    const path = shortName(name);
    const message = `the message ${path} is in ${names.writer} but not in ${names.reader}: declare it in both`;
    if (readable.has(name)) compare(readable.get(name)!, written.get(name)!, path);
    else problems.push({ rule: "MESSAGE_REMOVED", path, message });
  }
  return problems.slice(0, PROBLEMS_MAX);
}

function compareTypes(ours: FieldDescriptorProto, theirs: FieldDescriptorProto, names: SchemaNames, report: Report): void {
  const rule = brokenTypeRule(ours, theirs);
  if (rule === undefined) return;
  const describe = ({ label, type, typeName }: FieldDescriptorProto) =>
    (label === Label.REPEATED ? "repeated " : "") + (type === Type.GROUP ? "group " : "") + (typeName.slice(1) || Type[type].toLowerCase());
  const change = `is ${describe(ours)} in ${names.reader} but ${describe(theirs)} in ${names.writer}`;
  report(rule, ours.name, `${title(ours)} ${change}: keep the type, or add a field with a new number`);
}

function brokenTypeRule(ours: FieldDescriptorProto, theirs: FieldDescriptorProto): string | undefined {
  const types = [ours.type, theirs.type];
  if (types.includes(Type.MESSAGE) || types.includes(Type.GROUP)) {
    return ours.type === theirs.type ? "FIELD_NAMED_TYPE_CHANGED" : "FIELD_KIND_CHANGED";
  }
  if (ours.type !== theirs.type && !FAMILIES.some((family) => types.every((type) => family.includes(type)))) {
    return "FIELD_SCALAR_KIND_CHANGED";
  }
  const isNumeric = ours.type !== Type.STRING && ours.type !== Type.BYTES;
  return isNumeric && (ours.label === Label.REPEATED) !== (theirs.label === Label.REPEATED) ? "FIELD_NUMERIC_LABEL_CHANGED" : undefined;
}

function compareRequired(ours: DescriptorProto, theirs: DescriptorProto, { reader, writer }: SchemaNames, report: Report): void {
  const [ourFields, theirFields] = [byNumber(ours), byNumber(theirs)];
  for (const field of ours.field) {
    if (field.label !== Label.REQUIRED || theirFields.get(field.number)?.label === Label.REQUIRED) continue;
    const advice = "add only optional fields, and keep required ones";
    report("REQUIRED_FIELD_ADDED", field.name, `${title(field)} is required in ${reader} but not in ${writer}: ${advice}`);
  }
  for (const field of theirs.field) {
    if (field.label !== Label.REQUIRED || ourFields.has(field.number)) continue;
    const advice = "keep required fields, and add only optional ones";
    report("REQUIRED_FIELD_REMOVED", field.name, `${title(field)} is required in ${writer} but missing in ${reader}: ${advice}`);
  }
}

function compareOneofs(ours: DescriptorProto, theirs: DescriptorProto, { reader, writer }: SchemaNames, report: Report): void {
  const ourFields = byNumber(ours);
  /** For each oneof of the reader, its fields as the writer declares them. */
  const members = new Map<string | undefined, FieldDescriptorProto[]>(ours.field.map((field) => [oneofOf(ours, field), []]));
  members.delete(undefined);
  for (const field of theirs.field) {
    const [before, after] = [oneofOf(theirs, field), oneofOf(ours, ourFields.get(field.number))];
    members.get(after)?.push(field);
    if (before === after || !members.has(before)) continue;
    report(
      "ONEOF_FIELD_REMOVED",
      field.name,
      `${title(field)} is in the oneof ${before} in ${writer} but not in ${reader}: keep the fields of the oneof`,
    );
  }
  for (const [name, fields] of members) {
    const staying = fields.find((field) => oneofOf(theirs, field) === name);
    const first = staying ?? fields[0];
    const origin = oneofOf(theirs, first);
    for (const field of fields) {
      if (field === first || (origin !== undefined && oneofOf(theirs, field) === origin)) continue;
      report(
        staying ? "FIELD_MOVED_TO_EXISTING_ONEOF" : "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
        field.name,
        `${title(field)} shares the oneof ${name} with ${
          first!.name
        } in ${reader}, but ${writer} can set both: use a new number for the moved field`,
      );
    }
  }
}

function oneofOf(message: DescriptorProto, field: FieldDescriptorProto | undefined): string | undefined {
  return field && Object.hasOwn(field, "oneofIndex") && !field.proto3Optional ? message.oneofDecl[field.oneofIndex]!.name : undefined;
}

const byNumber = (message: DescriptorProto) => new Map(message.field.map((field) => [field.number, field]));
const title = ({ name, number }: FieldDescriptorProto) => `the field ${name} (number ${number})`;
