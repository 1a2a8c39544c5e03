/** The declarations of a schema and its imports, by full name with a leading dot. */

import type { DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto } from "@bufbuild/protobuf/wkt";
import { refuse } from "./checks.ts";
import type { Spend } from "./limits.ts";
import { NAME_LENGTH_MAX } from "./parse.ts";

/** The library follows the types of fields recursively, so a longer chain of messages could overflow the stack. */
const MESSAGES_MAX = 1000;

export class Symbols {
  /** Each file follows its imports. */
  readonly files: Map<string, FileDescriptorProto> = new Map();
  readonly messages: Map<string, DescriptorProto> = new Map();
  readonly enums: Map<string, EnumDescriptorProto> = new Map();
  /** The path of the file that declares a name. */
  readonly origins: Map<string, string> = new Map();
  readonly #extensionNumbers = new Set<string>();
  readonly #spend: Spend;
  /** Paths of the files whose types the last added file can use. */
  #visible = new Set<string>();

  constructor(spend: Spend) {
    this.#spend = spend;
  }

  addFile(file: FileDescriptorProto): void {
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
      if (this.origins.has(full)) refuse(full, "is declared twice: rename one declaration");
      this.origins.set(full, file.name);
      return full;
    };
    const visit = (scope: string, parent: FileDescriptorProto | DescriptorProto, messages: DescriptorProto[]) => {
      for (const item of [...parent.extension, ...parent.enumType.flatMap(({ value }) => value)]) declare(scope, item);
      for (const item of parent.enumType) this.enums.set(declare(scope, item), item);
      for (const message of messages) {
        const name = declare(scope, message);
        if (this.messages.set(name, message).size > MESSAGES_MAX) {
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

  addExtension({ extendee, number }: FieldDescriptorProto, name: string): void {
    const ranges = this.messages.get(extendee)?.extensionRange ?? [];
    this.#spend(ranges.length);
    if (!ranges.some(({ start, end }) => start <= number && number < end) || this.#extensionNumbers.has(number + extendee)) {
      refuse(name, `has the number ${number}: use a free number in an extension range of ${extendee.slice(1)}`);
    }
    this.#extensionNumbers.add(number + extendee);
  }

  /** Returns the full name of a type that the declaration `user` in the last added file names. */
  resolveType(written: string, user: string): string {
    const name = this.search(written, user, (full) => this.messages.has(full) || this.enums.has(full));
    if (name === undefined) refuse(user, `uses the unknown type ${written}: declare it, or import its file`);
    const origin = this.origins.get(name)!;
    return this.#visible.has(origin) ? name : refuse(user, `uses ${written}: import "${origin}"`);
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
