/** The clients of one cluster during a backup, a restore or a round of a mirror, and the notes for the user. */
import { type AdminApi, AdminContext, type Cluster, openAdmin } from "../../client/mod.ts";
import type { Io } from "../../io/mod.ts";
import type { Work } from "./work.ts";

const NAMES_LISTED_MAX = 10;

export interface Session {
  readonly io: Io;
  readonly cluster: Cluster;
  readonly admin: AdminApi;
  /** For requests that `admin` does not offer. */
  readonly requests: AdminContext;
  readonly work: Work;
  readonly notes: Notes;
}

export function openSession(io: Io, cluster: Cluster, work: Work, notes = new Notes()): Session {
  return { io, cluster, admin: openAdmin(io, cluster.options, cluster), requests: new AdminContext(io, cluster), work, notes };
}

/** Returns the available brokers, and waits while there is none. @throws {KafkaError} */
export function brokersOf({ cluster, requests }: Session): ReturnType<Cluster["nodes"]> {
  const deadline = requests.deadline("find the brokers");
  return cluster.retry(deadline, () => cluster.nodes(deadline));
}

/** Sentences about what was left out or adapted. */
export class Notes {
  /** Names of topics, partitions or groups, by the sentence that applies to them. */
  readonly #names = new Map<string, Set<string>>();
  #isComplete = true;

  /** Adds a sentence that stands alone. */
  say(text: string): void {
    this.#names.set(text, new Set());
  }

  /** Adds names to the list at the end of a sentence. Without names, does nothing. */
  add(text: string, names: readonly string[]): void {
    for (const name of names) this.#names.set(text, (this.#names.get(text) ?? new Set<string>()).add(name));
  }

  /** Like `add`, for parts that the user has asked for and does not get. Without `names`, like `say`. */
  leaveOut(text: string, names?: readonly string[]): void {
    if (names === undefined) this.say(text);
    else this.add(text, names);
    this.#isComplete &&= names?.length === 0;
  }

  /** Whether nothing was left out. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  get sentences(): readonly string[] {
    return Array.from(this.#names, ([text, names]) => names.size === 0 ? text : withNames(text, [...names].sort()));
  }
}

/** Returns the text, followed by the first few names. */
export function withNames(text: string, names: readonly string[]): string {
  const more = names.length > NAMES_LISTED_MAX ? ` and ${names.length - NAMES_LISTED_MAX} more` : "";
  return `${text}: ${names.slice(0, NAMES_LISTED_MAX).join(", ")}${more}`;
}
