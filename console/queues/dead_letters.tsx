/** The dead letters of a queue, and the dialogs that send them back or discard them. */
import { useState } from "preact/hooks";
import {
  api,
  Await,
  Button,
  type Column,
  Dialog,
  DialogButton,
  Empty,
  Facts,
  formatCount,
  formatTime,
  FormDialog,
  may,
  Name,
  Notice,
  plural,
  type Responses,
  Table,
  useData,
} from "../ui/mod.ts";

type Queue = Responses.QueueDetail;
type Letter = Responses.DeadLetterPage["letters"][number];

const LETTERS_SHOWN = 100;

const textOf = (payload: Responses.Payload | null): string =>
  payload === null ? "" : payload.decoded?.json ?? (payload.format === "json" ? JSON.stringify(payload.data) : String(payload.data));

const originOf = ({ origin }: Letter): string => origin === null ? "" : `${origin.topic}:${origin.partition}@${origin.offset}`;

const COLUMNS: readonly Column<Letter>[] = [
  { label: "Died", cell: ({ timestamp }) => formatTime(timestamp, { withZone: false }), width: 170, isSecondary: true },
  { label: "Value", cell: ({ value, problem }) => <Name>{problem === null ? textOf(value).slice(0, 300) : `(${problem})`}</Name> },
  { label: "Origin", cell: (letter) => <Name>{originOf(letter)}</Name>, width: 170, isSecondary: true },
  { label: "Reason", cell: ({ reason }) => <Name>{reason ?? ""}</Name>, isSecondary: true },
  { label: "Deliveries", cell: ({ deliveryCount }) => formatCount(deliveryCount), isNumeric: true, width: 100, isSecondary: true },
];

export function DeadLetters({ queue: { groupId, deadLetterTopic, deadLetterTopicIsShared, dead } }: { readonly queue: Queue }) {
  const [shown, show] = useState<Letter | null>(null);
  const loaded = useData(
    (signal): Promise<Responses.DeadLetterPage> =>
      dead === 0
        ? Promise.resolve({ letters: [], nextCursor: null })
        : api("GET", ["queues", groupId, "dead-letters"], { query: { limit: LETTERS_SHOWN }, signal }),
    [groupId, dead === 0],
  );
  if (deadLetterTopic === null) {
    return (
      <Empty title="This queue drops its dead records">
        To keep them, run <code>barnabas queue create {groupId.slice(0, 200)}</code>
      </Empty>
    );
  }
  const details: Column<Letter> = {
    label: "Details",
    isLabelHidden: true,
    width: 90,
    cell: (letter) => <Button kind="quiet" onClick={() => show(letter)}>Details</Button>,
  };
  return (
    <Await loaded={loaded}>
      {({ letters, nextCursor }) => (
        <>
          {deadLetterTopicIsShared && (
            <Notice tone="warning">
              Other groups use {deadLetterTopic} too. The count may include their letters, but the list does not.
            </Notice>
          )}
          <Table
            label="Dead letters"
            rows={letters}
            columns={[...COLUMNS, details]}
            keyOf={({ partition, offset }) => `${partition}:${offset}`}
            empty={<Empty title="No dead letters" />}
          />
          {nextCursor !== null && (
            <p class="hint">
              These are the oldest ones. <code>barnabas queue dead</code> shows more.
            </p>
          )}
          {shown && <LetterDialog letter={shown} onClose={() => show(null)} />}
        </>
      )}
    </Await>
  );
}

function LetterDialog({ letter, onClose }: { readonly letter: Letter; readonly onClose: () => void }) {
  const facts = {
    Origin: <Name>{originOf(letter)}</Name>,
    Reason: <Name>{letter.reason ?? ""}</Name>,
    Key: <Name>{textOf(letter.key)}</Name>,
    Headers: <Name>{letter.headers.map(({ key, value }) => `${key}=${textOf(value)}`).join(", ")}</Name>,
  };
  return (
    <Dialog title="Dead letter" isWide onClose={onClose}>
      <div class="stack">
        {letter.problem !== null && <Notice tone="warning">{letter.problem}</Notice>}
        <Facts facts={facts} />
        <pre tabIndex={0}>{textOf(letter.value)}</pre>
        <div class="actions">
          <Button onClick={onClose}>Close</Button>
        </div>
      </div>
    </Dialog>
  );
}

export function DeadLetterActions({ queue: { groupId, dead, deadLetterTopic } }: { readonly queue: Queue }) {
  if (!dead || !may("read", "group", groupId) || !may("read", "topic", deadLetterTopic ?? "")) return null;
  return (
    <>
      <DialogButton
        kind="primary"
        dialog={(close) => (
          <FormDialog
            title="Send the dead letters back"
            action="Send back"
            onSubmit={() => handleAll(groupId, "redrive")}
            onClose={close}
          >
            <p>A copy of each dead record is written to its topic, and the workers try it again.</p>
            <Notice tone="warning">All other groups that read the topic get the copies too.</Notice>
          </FormDialog>
        )}
      >
        Send back
      </DialogButton>
      <DialogButton
        dialog={(close) => (
          <FormDialog
            title="Discard the dead letters"
            action="Discard"
            isDestructive
            onSubmit={() => handleAll(groupId, "discard")}
            onClose={close}
          >
            <p>They no longer count as dead, and cannot be sent back.</p>
          </FormDialog>
        )}
      >
        Discard
      </DialogButton>
    </>
  );
}

/** Repeats the request until the node has reached the last letter. Returns the text of the toast. */
async function handleAll(groupId: string, action: "redrive" | "discard"): Promise<string> {
  let finished = 0;
  let cursor: string | undefined = undefined;
  for (;;) {
    // The user has confirmed the first request.
    const query: { confirm?: true } = cursor !== undefined ? { confirm: true } : {};
    const last: Responses.HandledDeadLetters = await api("POST", ["queues", groupId, "dead-letters", action], { query, body: { cursor } });
    finished += last.finished;
    cursor = last.nextCursor ?? undefined;
    if (cursor !== undefined) continue;
    const done = `${action === "redrive" ? "Sent back" : "Discarded"} ${plural(finished, "dead letter")}`;
    if (last.failures.length === 0) return done;
    throw new Error(`${done}, but cannot send back ${formatCount(last.failures.length)}. ${last.failures[0]!.problem}`);
  }
}
