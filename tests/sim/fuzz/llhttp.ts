/** Parses HTTP with llhttp in its strict mode. `node:http` uses this parser, and shares no code with our server. */
import { createRequire } from "node:module";

export interface Message {
  readonly method: string | undefined;
  readonly status: number | undefined;
  readonly headers: [string, string][];
  body: string;
  isComplete: boolean;
}

/** Has a callback for each event, under a number that the class defines. */
interface Parser {
  [event: number]: unknown;
  initialize(type: number, resource: object, headBytesMax: number): void;
  execute(bytes: Uint8Array): number | { readonly reason: string };
  close(): void;
}
type Constant = "REQUEST" | "RESPONSE" | "kOnHeaders" | "kOnHeadersComplete" | "kOnBody" | "kOnMessageComplete";

const { HTTPParser, methods } = createRequire(import.meta.url)("node:_http_common") as {
  readonly HTTPParser: Readonly<Record<Constant, number>> & (new () => Parser);
  readonly methods: readonly string[];
};

/** Returns the messages whose head is complete, and the reason why llhttp has stopped, if any. */
export function parseWithLlhttp(type: "REQUEST" | "RESPONSE", bytes: Uint8Array): { messages: readonly Message[]; error: string | null } {
  const messages: Message[] = [];
  const parser = new HTTPParser();
  // Names and values alternate. Many headers arrive in several calls.
  const words: string[] = [];
  parser[HTTPParser.kOnHeaders] = (more: string[]) => void words.push(...more);
  parser[HTTPParser.kOnHeadersComplete] = (_major: 1, _minor: 1, more: string[] = [], method: number, _url: string, status?: number) => {
    const all = [...words.splice(0), ...more];
    const headers = all.flatMap((name, at): [string, string][] => at % 2 === 0 ? [[name, all[at + 1]!]] : []);
    messages.push({ method: methods[method], status, headers, body: "", isComplete: false });
    return 0;
  };
  parser[HTTPParser.kOnBody] = (part: Buffer) => void (messages.at(-1)!.body += part.toString("latin1"));
  parser[HTTPParser.kOnMessageComplete] = () => {
    messages.at(-1)!.isComplete = true;
    words.length = 0;
  };
  let result: ReturnType<Parser["execute"]> = 0;
  // The parser stops after a request for another protocol. A server that declines it continues with HTTP.
  for (let rest = Buffer.from(bytes); rest.length > 0 && typeof result === "number";) {
    parser.initialize(HTTPParser[type], {}, 1024 * 1024);
    result = parser.execute(rest);
    if (typeof result === "number") rest = rest.subarray(result);
  }
  if (bytes.length > 0) parser.close();
  return { messages, error: typeof result === "number" ? null : result.reason };
}
