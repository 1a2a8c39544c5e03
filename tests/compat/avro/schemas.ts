/** Generates Avro schemas from lists of random numbers. Similar lists give similar schemas. */

const PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];
const DEFAULTS = [null, true, 1, 2 ** 40, 0.5, 1e-9, "\u001fÿ", "é\n"];

interface Generated {
  readonly schema: unknown;
  /** Must be unique in a union. */
  readonly branch: string;
  /** A valid default, if one is known. */
  readonly value?: unknown;
}

export function generateSchema(numbers: readonly number[], recursive: boolean): string {
  const defined: string[] = [];
  // A choice depends on its place in the schema, so one changed number changes few choices.
  const pick = <T>(place: string, choices: readonly T[]) => choices[numbers[Bun.hash.crc32(place) % numbers.length]! % choices.length]!;
  const extras = (at: string) => pick(`${at}extras`, [{}, {}, { z: [1.5, 1e21, { b: 1, a: null }], doc: 'a "doc"', a: "x" }]);

  function type(at: string, space: string, depth: number, kinds = ["union", "union", "array", "map", "record", "record"]): Generated {
    const kind = pick(`${at}kind`, [...depth < 3 ? kinds : [], ...depth > 0 ? ["plain", "plain", "plain", "enum", "fixed", "name"] : []]);
    if (kind === "name" && recursive && defined.length > 0) return reference(pick(`${at}name`, defined));
    if (kind === "plain" || kind === "name") {
      const name = pick(`${at}plain`, PRIMITIVES);
      return { schema: pick(`${at}form`, [name, { ...extras(at), type: name }]), branch: name, value: DEFAULTS[PRIMITIVES.indexOf(name)] };
    }
    if (kind === "array") {
      return { schema: { ...extras(at), items: type(`${at}i`, space, depth + 1).schema, type: kind }, branch: kind, value: [] };
    }
    if (kind === "map") return { schema: { type: kind, values: type(`${at}i`, space, depth + 1).schema }, branch: kind, value: {} };
    if (kind !== "union") return named(at, kind, space, depth);
    const all = pick(`${at}branches`, [[0], [0, 1], [1, 0], [0, 1, 2]])
      .map((index) => type(at + index, space, depth + 1, ["record", "record", ["array", "map", "record"][index]!]));
    const branches = all.filter(({ branch }, index) => all.findIndex((other) => other.branch === branch) === index);
    // Java refuses some valid defaults of a union that refers to a type by name.
    const value = branches.some(({ schema }) => defined.includes(schema as string)) ? undefined : pick(`${at}value`, branches).value;
    return { schema: branches.map(({ schema }) => schema), branch: kind, value };
  }

  function named(at: string, kind: string, outer: string, depth: number): Generated {
    const space = pick(`${at}space`, [outer || "a", "a", "b.c", "d"]);
    const name = pick(`${at}name`, ["A", "B", "Ü"]);
    const branch = `${space}.${name}`;
    if (defined.includes(branch)) return reference(recursive ? branch : "string");
    defined.push(branch);
    const aliases = pick(`${at}aliases`, [undefined, [], ["B", "A"], ["a.Ü", "d.A"]]);
    const head = { aliases, ...extras(at), ...pick(`${at}form`, [{ name: branch }, { namespace: space, name }]), type: kind };
    if (kind === "fixed") return { schema: { size: pick(`${at}size`, [1, 2]), ...head }, branch };
    if (kind === "enum") {
      const symbols = pick(`${at}symbols`, [["X"], ["X", "constructor"], ["Z", "X"]]);
      return { schema: { default: pick(`${at}default`, [undefined, undefined, "X"]), symbols, ...head }, branch, value: "X" };
    }
    const fields = ["f", "g", "__proto__"].filter((field) => pick(`${at}has${field}`, [true, true, false])).map((field) => {
      const place = at + field;
      const { schema, value } = type(place, space, depth + 1);
      const naming = pick(`${place}naming`, [{ name: field }, { name: field }, { aliases: [field], name: `${field}2` }]);
      const order = pick(`${place}order`, [undefined, "ascending", "IGNORE"]);
      return { ...extras(place), order, default: pick(`${place}optional`, [undefined, value]), type: schema, ...naming };
    });
    return { schema: { fields, ...head }, branch };
  }

  return JSON.stringify(type("", "", 0).schema);
}

const reference = (name: string): Generated => ({ schema: name, branch: name });
