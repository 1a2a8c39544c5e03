/** An operation that runs on the node that has its state. On that node it is a function call, and from other nodes a forwarded request. */
import { InvariantBroken } from "../../base/mod.ts";
import type { BufferRef, Deadline } from "../../io/mod.ts";
import {
  api,
  explanation,
  type Fields,
  type KafkaErrorName,
  message,
  type NodeId,
  nullable,
  type ReadStruct,
  string,
  struct,
  type Type,
  type WrittenStruct,
} from "../../protocol/mod.ts";
import { refused, type Result } from "../../state/mod.ts";
import { NODE_CALLER } from "../call.ts";
import { type AnyHandler, handler, NO_REPLY } from "../handler.ts";
import { checkedByHandler } from "../security/access/rules.ts";
import type { Services } from "../services.ts";

/** The parts of a `RequestContext` that an operation needs. */
export interface OperationCall {
  readonly deadline: Deadline;
  /** The memory of fetched records is limited for each such object. */
  readonly connection: object;
  /** True if the client has disconnected. */
  readonly isGone: boolean;
  /** Calls `fire` once when a wait must end, or at once if that has happened. */
  whenInterrupted(fire: () => void): { cancel(): void };
  /** Takes over the reference to the memory of returned records. */
  holdUntilSent(bufferRef: BufferRef): void;
}

export interface Outcome {
  readonly error: KafkaErrorName;
  readonly message: string | null;
}

/** The fields of an `Outcome` in a message. */
export const outcome = { error: string as Type<KafkaErrorName>, message: nullable(explanation) };
export const SUCCESS: Outcome = { error: "NONE", message: null };

/** Returns the call of an operation that returns no records, and that nothing interrupts. */
export const callUntil = (deadline: Deadline): OperationCall => ({
  deadline,
  connection: NODE_CALLER,
  isGone: false,
  whenInterrupted: () => ({ cancel() {} }),
  holdUntilSent: (bufferRef) => bufferRef.release(),
});

export interface NodeOperation<Request, Reply> {
  /** Executes the requests of other nodes. */
  readonly handler: AnyHandler;
  /** Runs the operation on a node. If that does not respond, the error is REQUEST_TIMED_OUT, and the outcome is unknown. */
  at(node: NodeId, request: Request, call: OperationCall): Promise<Result<Reply>>;
}

interface Declaration<Request extends Fields, Reply extends Fields> {
  readonly name: string;
  readonly apiKey: number;
  readonly request: Request;
  readonly result: Reply;
}

export function nodeOperation<Request extends Fields, Reply extends Fields>(
  services: Services,
  { name, apiKey, request, result }: Declaration<Request, Reply>,
  run: (request: ReadStruct<Request>, call: OperationCall) => Promise<Result<WrittenStruct<Reply>>>,
): NodeOperation<ReadStruct<Request>, WrittenStruct<Reply>> {
  const head = { apiKey, versions: [0, 0], flexible: 0 } as const;
  const declared = api(
    name,
    message({ ...head, name: `${name}Request`, fields: request }),
    message({ ...head, name: `${name}Response`, fields: { ...outcome, result: nullable(struct<Fields>(result)) } }),
  );
  const refuse = (_request: unknown, error: KafkaErrorName, message: string) => ({ error, message, result: null });
  return {
    handler: handler({
      api: declared,
      // The node of the client has checked its permissions.
      access: checkedByHandler(),
      // The deadline of the sender is the limit.
      budgetMs: () => Infinity,
      async handle(request, context) {
        if (!context.connection.isForwarded) {
          context.closeConnection("only other nodes may send this request");
          return NO_REPLY;
        }
        const row = await run(request as ReadStruct<Request>, context);
        return row.ok ? { ...SUCCESS, result: row.value } : refuse(request, row.error, row.message);
      },
      refuse,
    }),
    async at(node, request, call) {
      if (node === services.nodeId) return await run(request, call);
      try {
        const { error, message, result } = await services.nodeRequests!.send(node, declared, 0, request, call.deadline, NODE_CALLER, call);
        return result === null ? refused(error, message ?? error) : { ok: true, value: result as WrittenStruct<Reply> };
      } catch (error) {
        if (!(error instanceof Error) || error instanceof InvariantBroken) throw error;
        return refused("REQUEST_TIMED_OUT", error.message);
      }
    },
  };
}
