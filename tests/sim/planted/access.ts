/** Planted bugs that let a user keep access, or lose it. */
import type { PlantedBug } from "./types.ts";

export const PLANTED: readonly PlantedBug[] = [
  {
    name: "the authorizer keeps its decisions after a change of the ACLs",
    suite: "access",
    file: "lib/broker/security/access/authorizer.ts",
    line: " && access.revision === this.#revision",
    wrong: "",
    seedsMax: 20,
  },
  {
    name: "a snapshot keeps a password or an ACL that was removed",
    suite: "access",
    file: "lib/state/access/state.ts",
    line: "if (isRemoval(record)) this.records.delete(key);\n    else this.records.set(key, record);",
    wrong: "if (!isRemoval(record)) this.records.set(key, record);",
    seedsMax: 40,
  },
];
