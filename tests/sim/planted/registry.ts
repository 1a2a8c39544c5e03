/** Planted bugs in the schema registry and in the check of schema ids. */
import type { PlantedBug } from "./types.ts";

export const PLANTED: readonly PlantedBug[] = [
  {
    name: "a record is refused without an update of the schemas",
    suite: "registry",
    file: "lib/registry/records/schema_check.ts",
    line: "await schemas.current(",
    wrong: "schemas.recent() ?? await schemas.current(",
    seedsMax: 20,
  },
  {
    name: "a request uses an update of the schemas that began before it",
    suite: "registry",
    file: "lib/registry/topic/schema_log.ts",
    line: "return this.#next ??= ",
    wrong: "if (this.#next === null) return this.#running;\n      return this.#next ??= ",
    seedsMax: 100,
  },
  {
    name: "a registration is acknowledged before its replication",
    suite: "registry",
    file: "lib/registry/topic/schema_topic.ts",
    line: "result.lastOffset, -1,",
    wrong: "result.lastOffset, 1,",
    seedsMax: 40,
  },
  {
    name: "a node gives out ids from an old copy of the registry",
    suite: "registry",
    file: "lib/registry/topic/schema_topic.ts",
    line: " || partition.logEndOffset !== offset",
    wrong: "",
    also: [{ file: "lib/registry/topic/schema_log.ts", line: "      await this.current(deadline);\n", wrong: "" }],
    seedsMax: 40,
  },
  {
    name: "a node keeps its copy of the registry after it has missed records",
    suite: "registry",
    file: "lib/registry/topic/schema_log.ts",
    line: "< nextOffset - copy.offset)",
    wrong: "< nextOffset - copy.offset && copy !== this.#copy)",
    seedsMax: 100,
  },
  {
    name: "a recursive deletion leaves the modes of subjects",
    suite: "registry",
    file: "lib/registry/rest/settings.ts",
    line: 'request.flag("recursive")',
    wrong: "false",
    seedsMax: 40,
  },
];
