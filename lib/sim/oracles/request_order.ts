/**
 * Checks that pipelined requests on a connection take effect in the order they were sent: a response must reflect all earlier requests and
 * no later ones.
 * It compares log end offsets and committed offsets, which only increase in this test and so reveal the order.
 */
import type { HistoryEvent, Oracle } from "../history.ts";
import { partitionName } from "./facts.ts";

interface Request {
  /** Identifies the connection and the offset that the request reads or changes. Requests with the same key must take effect in order. */
  readonly key: string;
  readonly position: number;
  readonly type: "write" | "read";
  readonly value: number;
  /** True if the write is known to have taken effect. */
  readonly isCertain: boolean;
}

export const requestOrder: Oracle = (history) => {
  const requests = history.flatMap((event) => requestOf(event) ?? []);
  return [...Map.groupBy(requests, ({ key }) => key).values()].flatMap((sent) => {
    const writes = sent.filter(({ type }) => type === "write");
    return sent.filter(({ type }) => type === "read").flatMap(({ key, position, value }) => {
      const missing = writes.find((write) => write.isCertain && write.position < position && write.value > value);
      if (missing !== undefined) {
        return [`${key}: request ${position} returned ${value}, but request ${missing.position} had set ${missing.value}`];
      }
      const early = writes.find((write) => write.position > position && write.value <= value);
      return early === undefined
        ? []
        : [`${key}: request ${position} returned ${value}, but only request ${early.position} set ${early.value}`];
    });
  });
};

function requestOf(event: HistoryEvent): Request | null {
  if (event.kind === "finalRead" || event.position === undefined) return null;
  const { client, position } = event;
  switch (event.kind) {
    case "produced":
      if (event.outcome !== "ok") return null;
      return { key: `${client}, end of ${partitionName(event)}`, position, type: "write", value: event.offset + 1, isCertain: true };
    case "endOffsetSeen":
      return { key: `${client}, end of ${partitionName(event)}`, position, type: "read", value: event.offset, isCertain: true };
    case "committed":
      if (event.outcome === "failed") return null;
      return {
        key: `${client}, commit of ${partitionName(event)}`,
        position,
        type: "write",
        value: event.offset,
        isCertain: event.outcome === "ok",
      };
    case "committedOffsetSeen":
      return { key: `${client}, commit of ${partitionName(event)}`, position, type: "read", value: event.offset, isCertain: true };
    default:
      return null;
  }
}
