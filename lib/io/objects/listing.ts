/** Lists all objects under a prefix, page by page. */
import type { Deadline } from "../deadline.ts";
import type { ObjectStore, StoredObject } from "./types.ts";

/** @param deadline returns the deadline for the next page. */
export async function listAll(store: ObjectStore, prefix: string, deadline: () => Deadline): Promise<readonly StoredObject[]> {
  const all: StoredObject[] = [];
  for (;;) {
    const { objects, hasMore } = await store.list(prefix, all.at(-1)?.key ?? "", deadline());
    for (const object of objects) all.push(object);
    if (!hasMore) return all;
  }
}
