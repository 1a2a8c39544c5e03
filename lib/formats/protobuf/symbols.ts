/** The declarations of a schema and its imports, by full name with a leading dot. Of two types with one name, the last counts. */

import type { DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto } from "@bufbuild/protobuf/wkt";
import { InvalidSchema } from "../format.ts";
import type { Report } from "./checks.ts";
import type { Spend } from "./limits.ts";
import { NAME_LENGTH_MAX } from "./parse.ts";

/** The library follows the types of fields recursively, so a longer chain of messages could overflow the stack. */
const MESSAGES_MAX = 1000;

export class Symbols {
  /** Each file follows its imports. */
  readonly files: Map<string, FileDescriptorProto> = new Map();
  readonly messages: Map<string, DescriptorProto> = new Map();
  readonly enums: Map<string, EnumDescriptorProto> = new Map();
  readonly extensions: Map<string, FieldDescriptorProto> = new Map();
  /** The path of the file that declares a name. */
  readonly origins: Map<string, string> = new Map();
  hasUnknownTypes = false;
  /** The path of the file that uses a number, by the number and the extended message. */
  readonly #extensionNumbers = new Map<string, string>();
  readonly #spend: Spend;
  /** Paths of the files whose types the last added file can use. */
  #visible = new Set<string>();
  #messageCount = 0;

  constructor(spend: Spend) {
    this.#spend = spend;
  }

  addFile(file: FileDescriptorProto, report: Report): void {
    this.files.set(file.name, file);
    this.#visible = new Set([file.name, ...file.dependency]);
    for (const path of this.#visible) {
      const { dependency, publicDependency } = this.files.get(path)!;
      this.#spend(1 + publicDependency.length);
      for (const index of publicDependency) this.#visible.add(dependency[index]!);
    }
    const declare = (scope: string, { name }: { name: string }) => {
      const full = `${scope}.${name}`;
      this.#spend(name.length + scope.length / 8);
      if (full.length > NAME_LENGTH_MAX) refuse(full, `has more than ${NAME_LENGTH_MAX} characters: use shorter names`);
      const origin = this.origins.get(full);
      if (origin !== undefined && this.#visible.has(origin)) report(full, "is declared twice: rename one declaration");
      this.origins.set(full, file.name);
      return full;
    };
    const declareType = (scope: string, type: DescriptorProto | EnumDescriptorProto) => {
      const name = declare(scope, type);
      ("field" in type ? this.enums : this.messages).delete(name);
      if ("field" in type) this.messages.set(name, type);
      else this.enums.set(name, type);
      return name;
    };
    const visit = (scope: string, parent: FileDescriptorProto | DescriptorProto, messages: DescriptorProto[]) => {
      for (const item of parent.extension) this.extensions.set(declare(scope, item), item);
      for (const item of parent.enumType.flatMap(({ value }) => value)) declare(scope, item);
      for (const item of parent.enumType) declareType(scope, item);
      for (const message of messages) {
        const name = declareType(scope, message);
        if (++this.#messageCount > MESSAGES_MAX) {
          refuse(name, `exceeds the limit of ${MESSAGES_MAX} messages and maps: split the schema`);
        }
        for (const item of [...message.field, ...message.oneofDecl]) declare(name, item);
        visit(name, message, message.nestedType);
      }
    };
    const scope = file.package && `.${file.package}`;
    visit(scope, file, file.messageType);
    for (const service of file.service) {
      const name = declare(scope, service);
      for (const method of service.method) declare(name, method);
    }
  }

  /** Returns false if the extension cannot have its number. */
  addExtension({ extendee, number }: FieldDescriptorProto, name: string, report: Report): boolean {
    const ranges = this.messages.get(extendee)?.extensionRange ?? [];
    this.#spend(ranges.length);
    const isInRange = ranges.some(({ start, end }) => start <= number && number < end);
    const [user, file] = [this.#extensionNumbers.get(number + extendee), this.origins.get(name) ?? ""];
    // protoc only warns if two files use one number.
    if (!isInRange || user === file) {
      report(name, `has the number ${number}: use a free number in an extension range of ${extendee.slice(1)}`);
    }
    this.#extensionNumbers.set(number + extendee, file);
    return isInRange && user === undefined;
  }

  isType(name: string): boolean {
    return this.messages.has(name) || this.enums.has(name);
  }

  /** Returns the full name of a type that the declaration `user` in the last added file names. */
  resolveType(written: string, user: string, report: Report): string | undefined {
    const find = (name: string) => this.search(name, user, (full) => this.isType(full));
    const name = find(written) ?? find(written.replaceAll("-", "_"));
    if (name === undefined) {
      this.hasUnknownTypes = true;
      report(user, `uses the unknown type ${written}: declare it, or import its file and add a reference with the path of that file`);
    } else if (!this.#visible.has(this.origins.get(name)!)) {
      report(user, `uses ${written}: import "${this.origins.get(name)!.slice(0, 200)}"`);
    }
    return name;
  }

  /** Returns the first full name that exists, from the innermost scope outwards. */
  search(written: string, scope: string, exists: (name: string) => boolean): string | undefined {
    if (written.startsWith(".")) return exists(written) ? written : undefined;
    for (let end = scope.length;; end = scope.lastIndexOf(".", end - 1)) {
      const name = `${scope.slice(0, end)}.${written}`;
      this.#spend(3 + name.length / 16);
      if (exists(name)) return name;
      if (end === 0) return undefined;
    }
  }
}

function refuse(name: string, problem: string): never {
  throw new InvalidSchema(`${name.slice(1)} ${problem}`);
}
