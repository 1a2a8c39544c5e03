/** Decides which chunks a leader appends next, so that it reads each pack as seldom as possible. Pure. */
import { indexAt } from "../catalog/catalog.ts";
import { endOf } from "../catalog/types.ts";
import type { FillPiece, LogState } from "../messages.ts";
import type { PartitionSource } from "./source.ts";

const STEPS_MAX = 32;
/** Keeps a request at a few megabytes, although each pack may have a chunk of each partition. */
const PIECES_MAX = 10_000;

export interface Filling {
  readonly log: LogState;
  readonly source: PartitionSource;
}

export const sourceEnd = (source: PartitionSource): number => endOf({ ...source, anchor: null, history: 0 });

export const isFilled = ({ log, source }: Filling): boolean =>
  log.highWatermark >= sourceEnd(source) && log.localStartOffset >= source.startOffset;

/** Each step has chunks of one pack, or none. */
export function fillSteps(all: readonly Filling[]): readonly (readonly FillPiece[])[] {
  const cursors = all.map(({ log, source }) => ({ log, source, at: indexAt(source.chunks, log.endOffset), after: log.endOffset }));
  const pieceOf = ({ log: { topicId, partition }, source, at, after }: typeof cursors[number]): FillPiece => {
    const chunk = source.chunks[at] ?? null;
    return { topicId, partition, after, chunk, endOffset: chunk?.endOffset ?? sourceEnd(source), startOffset: source.startOffset };
  };
  const withoutChunks = cursors.filter(({ source, at }) => at === source.chunks.length).slice(0, PIECES_MAX).map(pieceOf);
  const steps = withoutChunks.length > 0 ? [withoutChunks] : [];
  for (let room = PIECES_MAX - withoutChunks.length; room > 0 && steps.length < STEPS_MAX; room -= steps.at(-1)!.length) {
    const next = cursors.flatMap(({ source, at }) => source.chunks[at]?.pack ?? []);
    if (next.length === 0) break;
    const oldest = next.reduce((first, name) => name < first ? name : first);
    const pieces: FillPiece[] = [];
    for (const cursor of cursors) {
      for (; pieces.length < room && cursor.source.chunks[cursor.at]?.pack === oldest; cursor.at++) {
        pieces.push(pieceOf(cursor));
        cursor.after = pieces.at(-1)!.endOffset;
      }
    }
    steps.push(pieces);
  }
  return steps;
}
