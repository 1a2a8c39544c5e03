/** `barnabas queue dead`, `redrive` and `discard`. */
import type { Responses } from "../../admin/mod.ts";
import type { Context } from "../framework/context.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed } from "../framework/exit.ts";
import { counted } from "../../base/mod.ts";
import { shellWord, timeText } from "../framework/values.ts";
import { type HttpApi, openApi, URL_FLAG } from "../http/api.ts";
import { pathOf, QUEUE_ARGUMENT } from "./queues.ts";

const PAGE_LETTERS = 1_000;
const VALUE_LENGTH = 60;
const FAILURES_SHOWN = 10;
const HANDLED_JSON = "finished, skipped, failures (partition, offset, problem), remaining";

function textOf(payload: Responses.Payload | null): string | null {
  if (payload === null) return null;
  const text = payload.decoded?.json ?? (payload.format === "json" ? JSON.stringify(payload.data) : String(payload.data));
  return text.length > VALUE_LENGTH ? `${text.slice(0, VALUE_LENGTH)}…` : text;
}

export const dead = command({
  name: "dead",
  summary: "show the dead letters of a queue",
  details: "Shows the letters that were neither sent back nor discarded. --json also has their headers, and values up to 64 KiB.",
  connects: true,
  json: "an array of partition, offset, timestamp, key, value, headers, origin, deliveryCount, reason, problem",
  flags: { limit: { type: "integer", short: "n", value: "N", min: 1, default: 20, help: "number of letters to show" }, url: URL_FLAG },
  arguments: QUEUE_ARGUMENT,
  examples: [{ command: "barnabas queue dead mailer", does: "the oldest ones" }],
  async run(context, { flags, args }) {
    const { out } = context;
    const api = await openApi(context, flags);
    const letters: Responses.DeadLetterPage["letters"][number][] = [];
    let cursor: string | null = null;
    do {
      const query: string = `limit=${Math.min(PAGE_LETTERS, flags.limit - letters.length)}${cursor === null ? "" : `&cursor=${cursor}`}`;
      const page = await api.json<Responses.DeadLetterPage>(`${pathOf(args.group)}/dead-letters?${query}`, "letters");
      letters.push(...page.letters);
      cursor = page.nextCursor;
    } while (cursor !== null && letters.length < flags.limit);
    await out.result(letters, () =>
      out.table(
        ["DIED", "ORIGIN", "DELIVERIES", "REASON", "KEY", "VALUE"].map((title) => ({ title })),
        letters.map(({ timestamp, origin, deliveryCount, reason, key, value, problem }) => [
          timeText(Number(timestamp)),
          origin && `${origin.topic}:${origin.partition}@${origin.offset}`,
          deliveryCount,
          reason,
          textOf(key),
          problem === null ? textOf(value) : `(${problem})`,
        ]),
      ));
    if (cursor !== null) out.note("There may be more: raise --limit");
    else if (letters.length === 0) out.note("The queue has no dead letters");
  },
});

export const redrive = command({
  name: "redrive",
  summary: "send the dead letters of a queue back to their topics",
  details: `Writes a copy of each dead record to its partition, where it starts with its first delivery. All other groups
that read the topic get the copies too. A letter that cannot be sent back stays dead, and the exit code is 1.
Asks first if a topic is compacted, because a copy replaces newer records with its key.`,
  connects: true,
  isDestructive: true,
  json: HANDLED_JSON,
  flags: { url: URL_FLAG },
  arguments: QUEUE_ARGUMENT,
  examples: [{ command: "barnabas queue redrive mailer", does: "after the cause is fixed" }],
  async run(context, { flags, args }) {
    const { out } = context;
    const { finished, failures, remaining } = await handleAll(context, await openApi(context, flags), args.group, "redrive");
    if (finished > 0) out.note("Other groups that read these topics get the copies too");
    for (const { partition, offset, problem } of failures.slice(0, FAILURES_SHOWN)) out.error(`Letter ${partition}@${offset}: ${problem}`);
    if (failures.length > 0) {
      const advice = `fix the cause and repeat this, or give up all dead letters with "barnabas queue discard ${shellWord(args.group)}"`;
      throw new CommandFailed(`Cannot send back ${counted(failures.length, "letter")}: ${advice}`);
    }
    if (remaining) out.note(`The queue still has ${counted(remaining, "dead letter")}: new ones, or those of an interrupted redrive`);
  },
});

export const discard = command({
  name: "discard",
  summary: "give up the dead letters of a queue",
  details: "They no longer count as dead, and cannot be sent back. They stay in the dead-letter topic until its retention ends.",
  connects: true,
  isDestructive: true,
  json: HANDLED_JSON,
  flags: { url: URL_FLAG },
  arguments: QUEUE_ARGUMENT,
  examples: [{ command: "barnabas queue discard mailer", does: "asks first" }],
  async run(context, { flags, args }) {
    await handleAll(context, await openApi(context, flags), args.group, "discard");
  },
});

/** Repeats the request until the node has reached the last letter, and prints the result. */
async function handleAll({ out }: Context, api: HttpApi, group: string, action: "redrive" | "discard") {
  const send = (query: string, body: object) =>
    api.json<Responses.HandledDeadLetters>(`${pathOf(group)}/dead-letters/${action}${query}`, "finished", { method: "POST", body });
  let last = await send("", {});
  let { finished, skipped } = last;
  while (last.nextCursor !== null) {
    out.note(`${counted(finished, "letter")} so far`);
    // The user has confirmed the first request.
    last = await send("?confirm=true", { cursor: last.nextCursor });
    finished += last.finished;
    skipped += last.skipped;
  }
  const total = { finished, skipped, failures: last.failures, remaining: last.remaining };
  const others = skipped === 0 ? "" : `, and skipped ${skipped} of other groups`;
  await out.result(total, () => `${action === "redrive" ? "Sent back" : "Discarded"} ${counted(finished, "dead letter")}${others}\n`);
  return total;
}
