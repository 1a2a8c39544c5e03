/** `barnabas mirror` copies another Kafka cluster into this one. Ctrl-C may end the process at any point. */
import { sleep } from "../io/mod.ts";
import { Mirror, type MirrorStatus, TransferFailed } from "../transfer/mod.ts";
import { loadClientConfig } from "./framework/client_config.ts";
import type { Context } from "./framework/context.ts";
import { command } from "./framework/declare.ts";
import { CommandFailed, UsageError } from "./framework/exit.ts";
import { visible } from "./framework/output.ts";
import { counted } from "../base/mod.ts";

/** Time between two copies of topics, settings and group offsets, and between two status lines. */
const FULL_ROUND_MS = 5_000;
const PAUSE_MS = 200;
/** Number of rounds after which --once gives up. A round that runs out of time while the lag shrinks does not count. */
const ONCE_ROUNDS_MAX = 6;
const ERRORS_SHOWN_MAX = 20;

export const mirrorCommand = command({
  name: "mirror",
  summary: "copy another Kafka cluster into this one, and keep following it",
  details: `Copies topics with their settings, committed records and group offsets. Records keep their offsets, so consumers continue
where they were. Only reads the source. After an interruption, run it again. See docs/operate/mirror.md.`,
  connects: true,
  json: "one line for each status: topicCount, partitionCount, recordCount, lag, failures, problems, gaps, schemas",
  flags: {
    "from": { type: "string", value: "HOST:PORT", help: "brokers of the source; default bootstrap.servers of --from-config" },
    "from-config": { type: "string", value: "FILE", completes: "file", help: "client properties of the source, for TLS and the login" },
    "topic": { type: "list", value: "TOPIC", help: "only this topic, or those that match PREFIX*" },
    "exclude": { type: "list", value: "TOPIC", help: "not this topic, or those that match PREFIX*" },
    "once": { type: "boolean", help: "copy to the end and exit; exit code 1 if the copy is incomplete or a schema would not work" },
    "replication-factor": { type: "integer", value: "N", min: 1, max: 32767, help: "of new topics; default as in the source, if possible" },
  },
  arguments: {},
  examples: [
    { command: "barnabas mirror --from kafka.example:9092", does: "copy everything, and keep following" },
    { command: "barnabas mirror --from-config old.properties --once", does: "finish the copy of a secured cluster" },
  ],
  async run(context, { flags }) {
    const { io, host, clients } = context;
    // The environment describes the target. Its password must not reach the source.
    const { addresses, options } = await loadClientConfig({ ...host, env: {} }, { "command-config": flags["from-config"] });
    const bootstrap = flags.from ?? addresses.bootstrap;
    if (!bootstrap) throw new UsageError('Name the source with "--from HOST:PORT", or with bootstrap.servers in "--from-config FILE"');
    const ofSource = context.clientsOf(bootstrap, clients.timeoutMs, options);
    try {
      const source = await ofSource.cluster().catch((error: Error) => {
        error.message = `Source: ${
          error.message.replace(/--bootstrap( or \w+)?/, "--from").replaceAll("--command-config", "--from-config")
        }`;
        throw error;
      });
      const chosen = { topics: flags.topic, excluded: flags.exclude, replicationFactor: flags["replication-factor"] };
      const mirror = new Mirror(io, source, await clients.cluster(), chosen);
      await mirror.check();
      await (flags.once ? copyToEnd : follow)(context, mirror);
    } catch (error) {
      throw error instanceof TransferFailed ? new CommandFailed(error.message) : error;
    } finally {
      await ofSource.close();
    }
  },
});

const pause = ({ io }: Context) => sleep(io.timers, PAUSE_MS);

async function follow(context: Context, mirror: Mirror): Promise<void> {
  const { clock } = context.io;
  const report = reporter(context);
  for (let fullAt = -Infinity; !context.interrupted.aborted;) {
    const isFull = clock.mono() >= fullAt;
    const status = await mirror.round(isFull, FULL_ROUND_MS);
    await report(status, isFull);
    if (status.isCutShort) continue;
    if (isFull) fullAt = clock.mono() + FULL_ROUND_MS;
    await pause(context);
  }
}

async function copyToEnd(context: Context, mirror: Mirror): Promise<void> {
  const report = reporter(context);
  for (let rounds = 0, lag = Infinity, hasGaps = false;;) {
    const status = await mirror.round(true, FULL_ROUND_MS);
    if (!status.isCutShort || status.lag >= lag) rounds++;
    lag = status.lag;
    hasGaps ||= status.gaps.length > 0;
    const isLast = status.isCaughtUp || rounds === ONCE_ROUNDS_MAX;
    await report(status, isLast || status.isCutShort);
    if (isLast) {
      if (status.failures.length + status.problems.length > 0) throw new CommandFailed("The copy is incomplete: see the errors above");
      if (status.topicCount === 0) {
        throw new CommandFailed('Found no topic to copy. Check "--from", "--exclude" and the permissions in the source');
      }
      if (status.hasBlockedGroups) {
        throw new CommandFailed(
          "The copy is incomplete: groups with members in the target lack offsets. Stop their consumers, and run this again",
        );
      }
      if (!status.isCaughtUp) {
        throw new CommandFailed(
          "The copy is incomplete: the source has new records or open transactions. Stop its producers, and run this again",
        );
      }
      if (hasGaps) {
        throw new CommandFailed(
          "The copy has reached the end, but lacks the deleted offsets above. Consumers skip them, and later runs do not report them",
        );
      }
      if (status.schemas.length === 0) return;
      throw new CommandFailed(
        "The copy has reached the end, but the schemas above would not work. Switch only clients that do not use them",
      );
    }
    if (!status.isCutShort) await pause(context);
  }
}

/** Returns a function that prints new messages, and the status line on request. A message that lasts is printed once. */
function reporter({ out }: Context) {
  let [recordCount, shown] = [0, new Set<string>()];
  /** The gaps since the last status line. */
  let unlisted: readonly string[] = [];
  return async (status: MirrorStatus, hasLine: boolean): Promise<void> => {
    const { topicCount, partitionCount, lag, failures, problems, notes, schemas } = status;
    recordCount += status.recordCount;
    const gaps = [...unlisted, ...status.gaps];
    unlisted = hasLine ? [] : gaps;
    const current = [...status.gaps, ...failures, ...problems, ...schemas.map(({ message }) => message)];
    const errors = current.filter((text) => !shown.has(text));
    for (const text of errors.slice(0, ERRORS_SHOWN_MAX)) out.error(text);
    if (errors.length > ERRORS_SHOWN_MAX) out.error(`${errors.length - ERRORS_SHOWN_MAX} more: "--json" lists all`);
    for (const text of notes) if (!shown.has(text)) out.note(visible(text));
    shown = new Set([...hasLine ? [] : shown, ...current, ...notes]);
    if (!hasLine) return;
    const parts = [
      `Lag ${problems.length > 0 ? "unknown" : lag}: ${counted(topicCount, "topic")}`,
      counted(partitionCount, "partition"),
      `${counted(recordCount, "record")} copied`,
      ...failures.length > 0 ? [`${counted(failures.length, "partition")} stopped`] : [],
      ...problems.length > 0 ? [counted(problems.length, "error")] : [],
      ...schemas.length > 0 ? [`${counted(schemas.length, "schema")} would not work`] : [],
    ];
    await out.data(
      `${
        out.isJson ? JSON.stringify({ topicCount, partitionCount, recordCount, lag, failures, problems, gaps, schemas }) : parts.join(", ")
      }\n`,
    );
  };
}
