/** Lets consumer groups look up topics in the cluster metadata, including the topics that match a regular expression. */
import type { Controller } from "../controller/types.ts";
import type { Uuid } from "../protocol/ids.ts";
import type { Topics } from "../state/groups/mod.ts";
import type { MetadataDelta } from "../state/metadata/image.ts";
import { namePattern } from "./name_pattern.ts";
import type { MaySee } from "./types.ts";

/** Maximum number of cached regular expressions. When the cache is full, the oldest entry is evicted. */
const REGEXES_MAX = 1_000;

export class TopicsOfGroups implements Topics {
  readonly #controller: Controller;
  /** The sorted names that each expression matches, or null for an invalid one. A compiled expression is not kept: it can take megabytes. */
  readonly #regexes = new Map<string, readonly string[] | null>();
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
    if (topicsCreated.length + topicsDeleted.length > 0) this.#regexes.clear();
  }

  /** Returns a view in which regular expressions match only the topics that a client may see. */
  seenBy(maySee: MaySee | undefined): Topics {
    return maySee === undefined ? this : new VisibleTopics(this, maySee);
  }

  matching(regex: string): readonly string[] | null {
    const known = this.#regexes.get(regex);
    if (known !== undefined) return known;
    if (this.#regexes.size >= REGEXES_MAX) this.#regexes.delete(this.#regexes.keys().next().value!);
    const matches = namePattern(regex);
    const topics = matches === null ? null : [...this.byName.keys()].filter(matches).sort();
    this.#regexes.set(regex, topics);
    return topics;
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
