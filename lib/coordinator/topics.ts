/** Lets consumer groups look up topics in the cluster metadata, including the topics that match a regular expression. */
import { createRequire } from "node:module";
import type { Controller } from "../controller/types.ts";
import type { Uuid } from "../protocol/ids.ts";
import type { Topics } from "../state/groups/mod.ts";
import type { MetadataDelta } from "../state/metadata/image.ts";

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
    if (topicsCreated.length + topicsDeleted.length + topicsChanged.length === 0) return;
    this.version++;
    if (topicsCreated.length + topicsDeleted.length > 0) { for (const found of this.#regexes.values()) found.topics = null; }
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
