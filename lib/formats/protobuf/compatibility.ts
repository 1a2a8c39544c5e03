/**
 * Compares two schemas by the rules that Confluent documents for Protobuf. Messages match by their name without the package, and fields by
 * number. The rules look at the encoding and not at the syntax, so a schema can move to an edition.
 */

import type { DescField, DescFile, DescMessage } from "@bufbuild/protobuf";
import { Edition, FeatureSet_FieldPresence as Presence, FieldDescriptorProto_Type as Type } from "@bufbuild/protobuf/wkt";
import type { Incompatibility, SchemaNames } from "../format.ts";
import { schemaBudget } from "./limits.ts";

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

/** A field, or the key or value of a map. */
interface Slot {
  readonly name: string;
  readonly number: number;
  readonly type: Type | "map";
  readonly typeName?: string | undefined;
  readonly message?: DescMessage | undefined;
  readonly field?: DescField;
}

export function problemsReading(reader: DescFile, writer: DescFile, names: SchemaNames): Incompatibility[] {
  const [readerPackage, writerPackage] = [reader.proto.package, writer.proto.package];
  if (readerPackage !== writerPackage) {
    const message = `the package is "${readerPackage}" in ${names.reader} but "${writerPackage}" in ${names.writer}: keep the package`;
    return [{ rule: "PACKAGE_CHANGED", path: "package", message }];
  }
  const spend = schemaBudget();
  const problems: Incompatibility[] = [];
  const pathOf = (message: DescMessage) => message.file.proto.package === writerPackage ? localName(message) : message.typeName;
  /** Pairs of a reader's and a writer's message. The map grows by nested messages and the types of fields. */
  const pending = new Map<string, readonly [DescMessage, DescMessage]>();
  const addPair = (ours: DescMessage, theirs: DescMessage) => pending.set(`${ours.typeName} ${theirs.typeName}`, [ours, theirs]);
  const addDeclared = (ours: readonly DescMessage[], theirs: readonly DescMessage[]) => {
    spend(20 * (ours.length + theirs.length));
    const byName = new Map(ours.map((message) => [message.name, message]));
    for (const old of theirs) {
      const path = pathOf(old);
      const message = `the message ${path} is in ${names.writer} but not in ${names.reader}: declare it in both`;
      if (byName.has(old.name)) addPair(byName.get(old.name)!, old);
      else problems.push({ rule: "MESSAGE_REMOVED", path, message });
    }
  };
  const compareSlots = (ours: Slot, theirs: Slot, path: string): void => {
    const rule = brokenTypeRule(ours, theirs);
    if (rule !== undefined) {
      const change = `is ${describe(ours)} in ${names.reader} but ${describe(theirs)} in ${names.writer}`;
      problems.push({ rule, path, message: `${title(ours)} ${change}: keep the type, or add a field with a new number` });
    } else if (ours.type === "map") {
      const old = mapSlots(theirs.field!);
      mapSlots(ours.field!).forEach((slot, index) => compareSlots(slot, old[index]!, `${path}.${slot.name}`));
    } else if (ours.message) addPair(ours.message, theirs.message!);
  };
  addDeclared(reader.messages, writer.messages);
  for (const [ours, theirs] of pending.values()) {
    spend(30 * (1 + ours.fields.length + theirs.fields.length));
    const report: Report = (rule, member, message) => problems.push({ rule, path: `${pathOf(theirs)}.${member}`, message });
    compareRequired(ours, theirs, names, report);
    compareOneofs(ours, theirs, names, report);
    const old = byNumber(theirs);
    for (const field of ours.fields) {
      if (old.has(field.number)) compareSlots(slotOf(field), slotOf(old.get(field.number)!), `${pathOf(theirs)}.${field.name}`);
    }
    addDeclared(ours.nestedMessages, theirs.nestedMessages);
  }
  return problems.slice(0, PROBLEMS_MAX);
}

function slotOf(field: DescField): Slot {
  const { name, number, message } = field;
  if (field.fieldKind === "map") return { name, number, type: "map", field };
  const isGroup = "delimitedEncoding" in field && field.delimitedEncoding;
  return { name, number, type: isGroup ? Type.GROUP : field.proto.type, typeName: (message ?? field.enum)?.typeName, message, field };
}

function mapSlots(field: DescField): Slot[] {
  if (field.fieldKind !== "map") return [];
  const { message, mapKey, scalar } = field;
  const type = message ? Type.MESSAGE : scalar as number | undefined ?? Type.ENUM;
  return [
    { name: "key", number: 1, type: mapKey as number },
    { name: "value", number: 2, type, typeName: (message ?? field.enum)?.typeName, message },
  ];
}

function brokenTypeRule(ours: Slot, theirs: Slot): string | undefined {
  if (ours.message || theirs.message || ours.type === "map" || theirs.type === "map") {
    if (ours.type !== theirs.type && !isSameGroup(ours, theirs)) return "FIELD_KIND_CHANGED";
    return ours.message && localName(ours.message) !== localName(theirs.message!) ? "FIELD_NAMED_TYPE_CHANGED" : undefined;
  }
  const types = [ours.type, theirs.type];
  if (ours.type !== theirs.type && !FAMILIES.some((family) => types.every((type) => family.includes(type)))) {
    return "FIELD_SCALAR_KIND_CHANGED";
  }
  if (ours.type === Type.STRING || ours.type === Type.BYTES || isList(ours) === isList(theirs)) return undefined;
  // A list can read a single number. Confluent's registry allows this change only for a field without a label.
  const hadNoLabel = theirs.field?.presence === Presence.IMPLICIT || theirs.field?.oneof !== undefined;
  return isList(ours) && hadNoLabel ? undefined : "FIELD_NUMERIC_LABEL_CHANGED";
}

/** The text of a descriptor declares a group of proto2 as a message, with the same names. */
function isSameGroup(ours: Slot, theirs: Slot): boolean {
  const isProto2 = ({ field }: Slot) => field?.parent.file.edition === Edition.EDITION_PROTO2;
  return isProto2(ours) && isProto2(theirs) && ours.name === theirs.name && ours.message !== undefined && theirs.message !== undefined;
}

function describe(slot: Slot): string {
  if (slot.type === "map") return "a map";
  return (isList(slot) ? "repeated " : "") + (slot.type === Type.GROUP ? "delimited " : "") +
    (slot.typeName ?? Type[slot.type].toLowerCase());
}

function compareRequired(ours: DescMessage, theirs: DescMessage, { reader, writer }: SchemaNames, report: Report): void {
  const [ourFields, theirFields] = [byNumber(ours), byNumber(theirs)];
  for (const field of ours.fields) {
    if (!isRequired(field) || isRequired(theirFields.get(field.number))) continue;
    const advice = "add only optional fields, and keep required ones";
    report("REQUIRED_FIELD_ADDED", field.name, `${title(field)} is required in ${reader} but not in ${writer}: ${advice}`);
  }
  for (const field of theirs.fields) {
    if (!isRequired(field) || ourFields.has(field.number)) continue;
    const advice = "keep required fields, and add only optional ones";
    report("REQUIRED_FIELD_REMOVED", field.name, `${title(field)} is required in ${writer} but missing in ${reader}: ${advice}`);
  }
}

function compareOneofs(ours: DescMessage, theirs: DescMessage, { reader, writer }: SchemaNames, report: Report): void {
  const ourFields = byNumber(ours);
  /** For each oneof of the reader, its fields as the writer declares them. */
  const members = new Map<string | undefined, DescField[]>(ours.fields.map((field) => [oneofOf(field), []]));
  members.delete(undefined);
  for (const field of theirs.fields) {
    const [before, after] = [oneofOf(field), oneofOf(ourFields.get(field.number))];
    members.get(after)?.push(field);
    if (before === after || !members.has(before)) continue;
    report(
      "ONEOF_FIELD_REMOVED",
      field.name,
      `${title(field)} is in the oneof ${before} in ${writer} but not in ${reader}: keep the fields of the oneof`,
    );
  }
  for (const [name, fields] of members) {
    const staying = fields.find((field) => oneofOf(field) === name);
    const first = staying ?? fields[0];
    const origin = oneofOf(first);
    for (const field of fields) {
      if (field === first || (origin !== undefined && oneofOf(field) === origin)) continue;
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

const oneofOf = (field: DescField | undefined) => field?.oneof?.name;
const isList = ({ field }: Slot) => field?.fieldKind === "list";
const isRequired = (field: DescField | undefined) => field?.presence === Presence.LEGACY_REQUIRED;
const localName = ({ typeName, file }: DescMessage) => typeName.slice(file.proto.package === "" ? 0 : file.proto.package.length + 1);
const byNumber = (message: DescMessage) => new Map(message.fields.map((field) => [field.number, field]));
const title = ({ name, number }: { name: string; number: number }) => `the field ${name} (number ${number})`;
