import { expect, test } from "bun:test";
import { unpooled } from "../../../lib/io/mod.ts";
import { decodeBatch } from "../../../lib/protocol/mod.ts";
import { SchemaLog } from "../../../lib/registry/topic/schema_log.ts";
import { schemaTopic } from "../../../lib/registry/topic/schema_topic.ts";
import type { NodeStorage } from "../../../lib/storage/mod.ts";
import { batchOf, createOn, numbered, restOf, startNodes } from "../../support/registry/nodes.ts";

const MONTH_MS = 30 * 86_400_000;

/** Starts a node with the subjects `a` and `b`. `copy` stands for the registry of another node. */
async function start() {
  const cluster = await startNodes({ nodes: 1 });
  await createOn(cluster, "_schemas", [1], { "min.cleanable.dirty.ratio": "0" });
  const [{ services }, rest] = [cluster.node(1), restOf(cluster, 1)];
  await rest("POST /subjects/a/versions", numbered(1));
  await rest("POST /subjects/b/versions", numbered(2));
  const topic = schemaTopic(() => services);
  let months = 0;
  const compact = async () => {
    cluster.setClockAhead(1, ++months * MONTH_MS);
    await (services.storage as NodeStorage).maintain();
  };
  const soon = () => services.io.deadlines.in("test", 30_000);
  const copy = new SchemaLog(services.io, topic, Infinity);
  return { cluster, rest, topic, copy, compact, soon, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

test("a node that has missed an expired tombstone forgets the schema, and its id stays reserved", async () => {
  await using started = await start();
  const { rest, copy, compact, soon } = started;
  await copy.current(soon());
  await rest("DELETE /subjects/b");
  await rest("DELETE /subjects/b?permanent=true");
  for (const compatibility of ["NONE", "FULL", "NONE"]) {
    await rest("PUT /config", { compatibility });
    await compact();
  }
  const registry = await copy.current(soon());
  expect([registry.subjects(), registry.highestId("")]).toEqual([["a"], 2]);
});

test("a schema is found if compaction replaces its record during the read", async () => {
  await using started = await start();
  const { rest, topic, copy, compact, soon } = started;
  const { read } = topic;
  topic.read = async (from, deadline) => {
    // One batch for each request, as at the end of a segment.
    topic.read = async (...range) => (await read(...range)).slice(0, 1);
    await rest("DELETE /subjects/a/versions/1");
    await compact();
    return topic.read(from, deadline);
  };
  expect((await copy.current(soon())).withId(1)).toHaveLength(1);
});

test("a node that loads the registry does not miss a tombstone that expires meanwhile", async () => {
  await using started = await start();
  const { rest, topic, copy, compact, soon } = started;
  const configure = async (...levels: readonly string[]) => {
    for (const compatibility of levels) {
      await rest("PUT /config", { compatibility });
      await compact();
    }
  };
  await configure("NONE", "FULL");
  const { end } = topic;
  let passes = 0;
  topic.end = async (deadline) => {
    if (++passes === 2) {
      for (const query of ["", "?permanent=true"]) await rest(`DELETE /subjects/b${query}`);
      await configure("NONE", "FULL", "NONE");
    }
    return end(deadline);
  };
  expect((await copy.current(soon())).subjects()).toEqual(["a"]);
});

test("a slow load does not keep a schema whose record and tombstone compaction removes meanwhile", async () => {
  await using started = await start();
  const { rest, topic, copy, compact, soon } = started;
  await rest("DELETE /subjects/a");
  await rest("DELETE /subjects/a?permanent=true");
  const { read } = topic;
  topic.read = async (from, deadline) => {
    topic.read = read;
    const first = (await read(from, deadline)).slice(0, 1);
    // Each subject is new, so that only the records of `a` leave gaps.
    for (const subject of ["c", "d", "e"]) {
      await rest(`PUT /config/${subject}`, { compatibility: "NONE" });
      await compact();
    }
    return first;
  };
  expect((await copy.current(soon())).subjects()).toEqual(["b"]);
});

test("the registry works after compaction has removed the last records of _schemas", async () => {
  await using started = await start();
  const { cluster, rest, topic, copy, compact, soon } = started;
  // Compaction removes a record without a key at once. Only an import can write one.
  const partition = cluster.node(1).services.partitions.byName("_schemas", 0)!;
  expect(partition.appendImported(batchOf([{}], { baseOffset: 2 }), unpooled).ok).toBe(true);
  await new Promise((acknowledged) => partition.whenAcknowledged(2, -1, soon(), { acknowledged }, 0));
  await compact();
  expect((await topic.read(2, soon())).map(({ bytes }) => decodeBatch(bytes!, 0, 1_000))).toEqual([[]]);
  expect((await copy.current(soon())).subjects()).toEqual(["a", "b"]);
  expect(await rest("POST /subjects/c/versions", numbered(3))).toMatchObject({ id: 3 });
});
