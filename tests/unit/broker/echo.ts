/** Two APIs made for tests, Echo and Solo. Each request says how it is handled. Only requests of Echo are pipelined and wait for the disk. */
import { handler, NO_REPLY, type RequestContext } from "../../../lib/broker/handler.ts";
import {
  api,
  bytes,
  cutFrames,
  decode,
  encodeRequest,
  type Infer,
  int32,
  message,
  Reader,
  readResponseHeader,
  records,
  string,
  Writer,
} from "../../../lib/protocol/mod.ts";
import { InvariantBroken } from "../../../lib/base/mod.ts";
import { join } from "../../support/broker/harness.ts";
import { anyone } from "../../../lib/broker/security/access/rules.ts";

function echoApi(name: string, apiKey: number) {
  const shape = { apiKey, versions: [1, 2], flexible: 2 } as const;
  return api(
    name,
    message({ ...shape, name: `${name}Request`, fields: { how: string, replyBytes: int32, padding: records } }),
    message({ ...shape, name: `${name}Response`, fields: { text: string, payload: records, end: bytes } }),
  );
}
const Echo = echoApi("Echo", 900);
const Solo = echoApi("Solo", 901);

export type EchoCall = Infer<typeof Echo.request>;
export class EchoDesk {
  /** `how` of all requests, in the order in which their handlers started. */
  readonly started: string[] = [];
  /** Functions that complete the waiting requests, oldest first. */
  readonly parked: (() => void)[] = [];
  readonly contexts: RequestContext[] = [];
  buffersHeld = 0;

  readonly handler = handler({
    access: anyone(),
    api: Echo,
    isPipelined: true,
    appendsRecords: true,
    budgetMs: () => 1000,
    handle: (request: EchoCall, context) => {
      this.started.push(request.how);
      this.contexts.push(context);
      // `now` and `silent` complete at once. `later`, `silent later` and `reject` wait for the test. Silent requests have no reply.
      const { how } = request;
      const reply = () => {
        this.buffersHeld++;
        context.holdUntilSent({ retain() {}, release: () => void this.buffersHeld-- });
        return { text: how, payload: new Uint8Array(request.replyBytes).fill(7), end: new Uint8Array(1) };
      };
      if (how === "now") return reply();
      if (how === "silent") return NO_REPLY;
      if (how === "throw") throw new Error("thrown by the test");
      if (how === "broken") throw new InvariantBroken("broken by the test");
      context.bufferRef.retain(); // Like Produce, which uses the buffer until the records are on disk.
      return new Promise((resolve, reject) => {
        this.parked.push(() => {
          context.bufferRef.release();
          if (how === "reject") reject(new Error("rejected by the test"));
          else if (how === "silent later") resolve(NO_REPLY);
          else resolve(reply());
        });
      });
    },
    refuse: (_request, error, text) => ({ text: `${error}: ${text}`, payload: new Uint8Array(0), end: new Uint8Array(0) }),
  });
  readonly solo = handler({ ...this.handler, api: Solo, isPipelined: false, appendsRecords: false });
}

export function echoRequest(
  correlationId: number,
  how: string,
  { replyBytes = 0, paddingBytes = 0, version = 1, isSolo = false } = {},
): Uint8Array {
  const request = { how, replyBytes, padding: new Uint8Array(paddingBytes).fill(3) };
  return join(encodeRequest(isSolo ? Solo : Echo, { apiVersion: version, correlationId, clientId: "test" }, request, new Writer()));
}

export interface EchoReply {
  readonly correlationId: number;
  readonly text: string;
  readonly payloadBytes: number;
}

/** Decodes all complete replies in the bytes that a broker has sent. */
export function echoReplies(bytes: Uint8Array, version = 1): EchoReply[] {
  const { frames } = cutFrames(bytes, 2 ** 30);
  return frames.map((frame) => {
    const reader = new Reader(frame);
    const correlationId = readResponseHeader(reader, Echo, version);
    const { text, payload } = decode(Echo.response, version, reader);
    return { correlationId, text, payloadBytes: payload.length };
  });
}
