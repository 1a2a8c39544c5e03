/** Lets consumer groups look up topics in the cluster metadata, including the topics that match a regular expression. */
import { createRequire } from "node:module";
import type { Controller } from "../controller/types.ts";
import type { Uuid } from "../protocol/ids.ts";
import type { Topics } from "../state/groups/mod.ts";
import type { MetadataDelta } from "../state/metadata/image.ts";
import type { MaySee } from "./types.ts";

/** Maximum number of cached regular expressions. When the cache is full, the oldest entry is evicted. */
const REGEXES_MAX = 1_000;

type Matches = (topic: string) => boolean;

interface Found {
  /** Null if the expression is invalid. */
  readonly matches: Matches | null;
  /** Cached names of the matching topics, in ascending order. Reset to null when a topic is created or deleted. */
  topics: readonly string[] | null;
}

export class TopicsOfGroups implements Topics {
  readonly #controller: Controller;
  readonly #regexes = new Map<string, Found>();
  /** The ACLs at the latest change of `version`. They decide which topics a regular expression matches. */
  #access: { readonly image: unknown; readonly revision: number } | null = null;
  version = 0;

  constructor(controller: Controller) {
    this.#controller = controller;
  }

  get byName(): Topics["byName"] {
    return this.#controller.image.topics;
  }

  nameOf(topicId: Uuid): string | null {
    return this.#controller.image.topicById(topicId)?.name ?? null;
  }

  applied({ topicsCreated, topicsDeleted, topicsChanged }: MetadataDelta): void {
    const { access } = this.#controller.image;
    if (this.#access?.image !== access || this.#access.revision !== access.revision) {
      this.#access = { image: access, revision: access.revision };
      this.version++;
    }
    if (topicsCreated.length + topicsDeleted.length + topicsChanged.length === 0) return;
    this.version++;
    if (topicsCreated.length + topicsDeleted.length > 0) { for (const found of this.#regexes.values()) found.topics = null; }
  }

  /** Returns a view in which regular expressions match only the topics that a client may see. */
  seenBy(maySee: MaySee | undefined): Topics {
    return maySee === undefined ? this : new VisibleTopics(this, maySee);
  }

  matching(regex: string): readonly string[] | null {
    let found = this.#regexes.get(regex);
    if (found === undefined) {
      if (this.#regexes.size >= REGEXES_MAX) this.#regexes.delete(this.#regexes.keys().next().value!);
      this.#regexes.set(regex, found = { matches: compile(regex), topics: null });
    }
    const { matches } = found;
    if (matches === null) return null;
    return found.topics ??= [...this.byName.keys()].filter(matches).sort();
  }
}

class VisibleTopics implements Topics {
  constructor(readonly all: Topics, readonly maySee: MaySee) {}

  get version(): number {
    return this.all.version;
  }

  get byName(): Topics["byName"] {
    return this.all.byName;
  }

  nameOf(topicId: Uuid): string | null {
    return this.all.nameOf(topicId);
  }

  matching(regex: string): readonly string[] | null {
    return this.all.matching(regex)?.filter(this.maySee) ?? null;
  }
}

/** Returns a function that checks whether a whole name matches. Returns null if the expression is invalid. */
function compile(regex: string): Matches | null {
  const { RE2JS, RE2JSException } = re2();
  try {
    const pattern = RE2JS.compile(regex);
    return (topic) => pattern.matches(topic);
  } catch (error) {
    if (error instanceof RE2JSException) return null;
    throw error;
  }
}

/**
 * Loads `re2js` on first use, because few groups subscribe by regular expression. Keep the literal `require` call: Bun's compiler needs it
 * to bundle the package.
 */
function re2(): typeof import("re2js") {
  return (typeof require === "function" ? require("re2js") : createRequire(import.meta.url)("re2js")) as typeof import("re2js");
}
