/**
 * Asks every node for its part of an answer. A node that does not respond is reported as missing, and does not fail the request. The node
 * that has received the request checks the caller's permissions. Source: docs/decisions/54_history.md.
 */
import { z } from "@hono/zod-openapi";
import { type Call, isUnexpected, type Services } from "../../broker/mod.ts";
import { narrow } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/mod.ts";
import { forwardHttp } from "../forwarding.ts";
import type { RequestEnv } from "../requests_in_progress.ts";
import type { Api } from "./operation.ts";
import { field } from "./params.ts";

const WAIT_MS = 3_000;

export const missingNodes = field(z.array(z.int().min(0)), "Nodes that have not responded, so that their part is missing", []);

export interface QueriedNode {
  readonly services: Services;
}

/** A question to all nodes. The question and the answer must survive the conversion to JSON. */
export class NodeQuery<Question, Answer, Node extends QueriedNode = QueriedNode> {
  readonly #path: string;
  readonly #answer: (node: Node, question: Question, call: Call) => Answer | Promise<Answer>;

  constructor(name: string, answer: (node: Node, question: Question, call: Call) => Answer | Promise<Answer>) {
    this.#path = `/parts/${name}`;
    this.#answer = answer;
  }

  /** Answers the question for other nodes. Does nothing in the application for clients. */
  serve(api: Api, node: Node): void {
    if (!api.isForwarded) return;
    api.app.post(this.#path, async ({ req, env }) => {
      const { caller, forwardedUntil } = env as RequestEnv;
      return Response.json(await this.#answer(node, await req.json(), { caller, deadline: forwardedUntil! }));
    });
  }

  /** Returns the answers by node id, in ascending order. */
  async ask(node: Node, question: Question, { caller, deadline }: Call) {
    const { controller, io, nodeId } = node.services;
    const now = io.clock.mono();
    const call = { caller, deadline: narrow(deadline, "admin.askNodes", now, Math.min(WAIT_MS, (deadline.at - now) / 2)) };
    const ids = [...new Set([nodeId, ...Array.from(controller.image.brokers.values(), ({ id }) => id)])].sort((a, b) => a - b);
    const all = await Promise.all(ids.map((id) => this.askOne(node, id, question, call)));
    const answers = new Map<number, Answer>(ids.flatMap((id, at) => all[at] === undefined ? [] : [[id, all[at] as Answer]]));
    return { answers, missingNodes: ids.filter((id) => !answers.has(id)) as number[] };
  }

  /** Returns the answer of one node, or undefined if it does not respond. */
  async askOne(node: Node, id: NodeId, question: Question, call: Call): Promise<Answer | undefined> {
    const { nodeId, nodeRequests } = node.services;
    if (id === nodeId) return await this.#answer(node, question, call);
    if (!nodeRequests?.canReach(id)) return undefined;
    try {
      const request = { method: "POST", url: `http://localhost${this.#path}`, body: JSON.stringify(question) };
      const response = await forwardHttp(nodeRequests, id, request, call);
      return response.ok ? await response.json() as Answer : undefined;
    } catch (error) {
      if (isUnexpected(error)) throw error;
      return undefined;
    }
  }
}
