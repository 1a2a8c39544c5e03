/**
 * `ssl.principal.mapping.rules`: turns the subject of a certificate into a user name (KIP-371). Patterns use RE2, because a client
 * chooses its subject, and because RE2 has the syntax of Java's patterns.
 */

const PART = String.raw`((?:\\.|[^\\/])*)`;
const RULE = String.raw`\s*(?:DEFAULT|RULE:${PART}/${PART}/([LU]?))\s*(?:,|$)`;
export const MAPPING_RULES: RegExp = new RegExp(`^(?:${RULE})+$`);

/** Returns the user name, or null if no rule matches. */
export type NameMapping = (subject: string) => string | null;

/** @param rules text that matches `MAPPING_RULES`. @throws {Error} if a pattern or replacement is invalid. */
export async function nameMappingOf(rules: string): Promise<NameMapping> {
  const mappings = await Promise.all(
    Array.from(rules.matchAll(new RegExp(RULE, "g")), async ([, source, replacement = "", letterCase]): Promise<NameMapping> => {
      if (source === undefined) return (subject) => subject;
      const pattern = (await import("re2js")).RE2JS.compile(source);
      for (const [, name] of replacement.matchAll(/\\.|\$\{(\w+)\}/g)) {
        if (name !== undefined && !Object.hasOwn(pattern.namedGroups(), name)) throw new Error(`the pattern has no group "${name}"`);
      }
      return (subject) => {
        const matcher = pattern.matcher(subject);
        if (!matcher.matches()) return null;
        // Like Kafka, replaces all matches. `(.*)` also matches the empty end of the subject.
        let name = "";
        let end = 0;
        for (matcher.reset(); matcher.find(); end = matcher.end()) {
          name += subject.slice(end, matcher.start()) + expand(replacement, pattern.groupCount(), (id) => matcher.group(id) ?? "");
        }
        name += subject.slice(end);
        return letterCase === "L" ? name.toLowerCase() : letterCase === "U" ? name.toUpperCase() : name;
      };
    }),
  );
  return (subject) => mappings.reduce<string | null>((name, mapping) => name ?? mapping(subject), null);
}

/** Fills in `$1` and `${name}`. A reference takes as many digits as name a group. One without a group stays as it is. */
function expand(replacement: string, groupCount: number, group: (id: number | string) => string): string {
  return replacement.replace(/\\(.)|\$\{(\w+)\}|\$(\d+)/g, (all, escaped?: string, name?: string, digits = "") => {
    if (escaped !== undefined || name !== undefined) return escaped ?? group(name!);
    let length = digits.length;
    while (length > 0 && Number(digits.slice(0, length)) > groupCount) length--;
    return length === 0 ? all : group(Number(digits.slice(0, length))) + digits.slice(length);
  });
}
