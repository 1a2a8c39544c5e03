/**
 * All callers of `tests/system/crash/overload` at once, against a secured cluster whose nodes have 512 MiB (HAZARDS X2). No node may be killed or
 * fenced, and a normal producer and consumer must keep working. Prints how long they have waited.
 * - `OVERLOAD_SECONDS`: the duration.
 * - `OVERLOAD_CALLERS`: runs only these callers, separated by commas.
 * - `OVERLOAD_LOG`: writes the logs of the nodes to this file.
 * - `OVERLOAD_IMAGE`: runs the nodes in containers of this image.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { Consumer, Producer } from "../../../client.ts";
import { LimitedCluster, MEMORY_BYTES, QUIET_TOPIC } from "./overload/limited_cluster.ts";
import { CALLERS, isFlood } from "./overload/run_callers.ts";
import { clientOptions, type Target } from "./overload/target.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { lasts } from "../../support/wait.ts";

const seconds = Number(process.env["OVERLOAD_SECONDS"] ?? 20);
const names = process.env["OVERLOAD_CALLERS"]?.split(",") ?? Object.keys(CALLERS);
const logFile = process.env["OVERLOAD_LOG"];
const SEND_EVERY_MS = 100;
/** What the nodes log about a caller. The callers ignore their errors, so this shows that they have reached the nodes. */
const TRACES: Readonly<Record<string, RegExp>> = {
  leaveLoginUnfinished: /first message of SCRAM is longer|have not logged in hold more/,
  sendHugeMetadata: /Cannot read a frame of 9\d{7} bytes/,
  nameManyTopics: /"Denied","principal":"User:writer"/,
  registerLargeSchemas: /"action":"SchemaRegistry"/,
  sendInvalidElements: /"principal":"User:nobody".*"resource":"topic:t"/,
  guessPasswords: /"Login failed".*"listener":"ADMIN"/,
};

/** Writes ten records a second and reads them in a group, during `disturb`. Returns the wait for each record in milliseconds. */
async function workNormally(target: Target, disturb: () => Promise<void>): Promise<number[]> {
  const options = clientOptions(target, target.admin);
  await using producer = await Producer.connect(options);
  await using consumer = await Consumer.connect({ ...options, groupId: "normal", autoOffsetReset: "earliest" });
  consumer.subscribe([QUIET_TOPIC]);
  const waits: number[] = [];
  const received = new Set<string>();
  const send = async () => {
    const startedAt = performance.now();
    await producer.send({ topic: QUIET_TOPIC, partition: waits.length % target.nodes.length, value: String(waits.length) });
    waits.push(performance.now() - startedAt);
  };
  const receive = async () => {
    for (const { partition, offset } of await consumer.poll(SEND_EVERY_MS)) received.add(`${partition}:${offset}`);
    await consumer.commit();
  };
  for (const _ of target.nodes) await send();
  while (received.size < waits.length) await receive();
  const warmUps = waits.length;
  let isDisturbed = true;
  const sending = (async () => {
    while (isDisturbed) await Promise.all([send(), lasts(SEND_EVERY_MS)]);
  })();
  const receiving = (async () => {
    while (isDisturbed) await receive();
    await sending;
    while (received.size < waits.length) await receive();
  })();
  await Promise.all([disturb().finally(() => isDisturbed = false), sending, receiving]);
  return waits.slice(warmUps);
}

test("no caller can exhaust a node, and normal clients keep working", async () => {
  const directory = ownFolder("barnabas-overload-");
  try {
    await using cluster = new LimitedCluster(directory, process.env["OVERLOAD_IMAGE"]);
    await cluster.start();
    const logsBefore = cluster.logs();
    const newLines = () => cluster.logs().flatMap((log, at) => log.slice(logsBefore[at]!.length).split("\n"));
    const isTraced = (lines: readonly string[]) => names.every((name) => lines.some((line) => TRACES[name]?.test(line) ?? true));
    let floods = { answers: 0, closedConnections: 0 };
    const waits = await workNormally(cluster.target, async () => {
      const script = join(import.meta.dir, "overload/run_callers.ts");
      await using callers = Bun.spawn([process.execPath, script, JSON.stringify(cluster.target), String(seconds), ...names], {
        stdin: "pipe",
      });
      // On a slow machine, some callers need longer than the duration to get their turn.
      while (callers.exitCode === null && !isTraced(newLines())) await lasts(1_000);
      await callers.stdin.end();
      expect(await callers.exited).toBe(0);
      floods = await new Response(callers.stdout).json() as typeof floods;
    });

    const peaks = cluster.peakBytes();
    const sorted = waits.toSorted((a, b) => a - b);
    const waitMs = [0.5, 0.99, 1].map((share) => Math.round(sorted[Math.ceil(share * sorted.length) - 1]!));
    console.log(
      `Peak memory: ${peaks.map((bytes) => bytes === null ? "ended" : `${bytes >> 20} MiB`).join(", ")}. ` +
        `Median, 99th percentile and longest of ${waits.length} waits: ${waitMs.join(", ")} ms. ` +
        `Floods: ${floods.answers} responses, ${floods.closedConnections} connections closed`,
    );
    const lines = newLines();
    if (logFile !== undefined) await Bun.write(logFile, lines.join("\n"));
    expect(peaks.filter((bytes) => bytes === null || bytes > MEMORY_BYTES)).toEqual([]);
    expect(lines.filter((line) => /"level":"error"|takes part in the cluster again/.test(line))).toEqual([]);
    expect(floods.closedConnections).toBe(0);
    expect(floods.answers > 0).toBe(names.some(isFlood));
  } finally {
    removeFolder(directory);
  }
}, (seconds + 150) * 1000);
