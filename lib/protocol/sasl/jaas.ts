/** Parses Java's JAAS syntax, in which Kafka's settings hold users and passwords. Errors never quote the text, because it has secrets. */

/** One login module, for example `org.example.PlainLoginModule required username="a" password="b";`. */
export interface JaasModule {
  /** The class name without its package, for example `PlainLoginModule`. */
  readonly name: string;
  readonly options: ReadonlyMap<string, string>;
}

export class InvalidJaas extends Error {
  override readonly name = "InvalidJaas";
}

/** Parses the value of `sasl.jaas.config`. @throws {InvalidJaas} */
export function parseJaasConfig(text: string): readonly JaasModule[] {
  const tokens = new Tokens(text);
  const modules: JaasModule[] = [];
  while (!tokens.isAtEnd) modules.push(readModule(tokens));
  return modules;
}

/** Parses a JAAS file. Returns the modules of each section, for example of `KafkaServer`. @throws {InvalidJaas} */
export function parseJaasFile(text: string): ReadonlyMap<string, readonly JaasModule[]> {
  const tokens = new Tokens(text);
  const sections = new Map<string, readonly JaasModule[]>();
  while (!tokens.isAtEnd) {
    const name = tokens.text("the name of a section");
    if (sections.has(name)) throw tokens.expected("a section with a new name");
    tokens.require("{");
    const modules: JaasModule[] = [];
    while (!tokens.skip("}")) modules.push(readModule(tokens));
    tokens.require(";");
    sections.set(name, modules);
  }
  return sections;
}

function readModule(tokens: Tokens): JaasModule {
  const name = tokens.text("the class of a login module").split(".").at(-1)!;
  const flag = '"required" after the class';
  if (!/^(?:required|requisite|sufficient|optional)$/i.test(tokens.text(flag))) throw tokens.expected(flag);
  const options = new Map<string, string>();
  while (!tokens.skip(";")) {
    const key = tokens.text('an option, or ";" after the last one');
    tokens.require("=");
    options.set(key, tokens.text("a value in quotes"));
  }
  return { name, options };
}

/** Matches white space or a comment, quoted text, a word, or any other character. */
const TOKEN = /(\s+|\/\/.*|\/\*[^]*?\*\/)|(["'])((?:\\.|(?!\2)[^\\\r\n])*)\2|([\w$.*@\u00a1-\uffff-]+)|[^]/g;
const ESCAPES: Readonly<Record<string, string>> = { a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };

const unescaped = (quoted: string): string =>
  quoted.replace(
    /\\(?:([0-3][0-7]{2}|[0-7]{1,2})|(.))/g,
    (_, octal: string | undefined, other: string) =>
      octal === undefined ? ESCAPES[other] ?? other : String.fromCharCode(parseInt(octal, 8)),
  );

class Tokens {
  readonly #source: string;
  readonly #tokens: readonly RegExpExecArray[];
  #next = 0;

  constructor(source: string) {
    this.#source = source;
    this.#tokens = [...source.matchAll(TOKEN)].filter(([, ignored]) => ignored === undefined);
  }

  get isAtEnd(): boolean {
    return this.#next === this.#tokens.length;
  }

  /** Reads a word or quoted text. */
  text(what: string): string {
    const [, , , quoted, word] = this.#tokens[this.#next] ?? [];
    if (quoted === undefined && word === undefined) throw this.expected(what);
    this.#next++;
    return word ?? unescaped(quoted!);
  }

  /** Reads a punctuation mark if it is next. */
  skip(mark: string): boolean {
    if (this.#tokens[this.#next]?.[0] !== mark) return false;
    this.#next++;
    return true;
  }

  require(mark: string): void {
    if (!this.skip(mark)) throw this.expected(`"${mark}"`);
  }

  expected(what: string): InvalidJaas {
    const lines = this.#source.slice(0, this.#tokens[this.#next]?.index).split("\n");
    return new InvalidJaas(`expected ${what} near line ${lines.length}, column ${lines.at(-1)!.length + 1}`);
  }
}
