/** Calls the group handlers with a real coordinator on a simulated clock. Requests and responses pass through the codecs of their version. */
import { Traffic } from "../../../../lib/broker/traffic.ts";
import type { Handler, RequestContext } from "../../../../lib/broker/handler.ts";
import type { Services } from "../../../../lib/broker/services.ts";
import { TransactionPartitions } from "../../../../lib/broker/produce/transaction_partitions.ts";
import { UnansweredAppends } from "../../../../lib/broker/produce/unanswered_appends.ts";
import { unpooled } from "../../../../lib/io/mod.ts";
import { decode, encode, type Message, OFFSETS_TOPIC, Reader, Writer } from "../../../../lib/protocol/mod.ts";
import { PARTITIONS, TestNode } from "../../coordinator/setup.ts";
import { topicImage } from "../../replication/metadata.ts";
import { NODE } from "../../../support/replication/partition_setup.ts";
import { NO_ACLS } from "../../../support/no_acls.ts";

export const ORDERS = topicImage("orders", 1, 3);

export class GroupClient {
  readonly node: TestNode;

  constructor(node = new TestNode([topicImage(OFFSETS_TOPIC, 900, PARTITIONS), ORDERS])) {
    this.node = node;
  }

  /** Sends a request, makes its effects durable, and returns the response. */
  async ask<Req, Res>(handler: Handler<Req, Res>, version: number, request: object, listener = "PLAINTEXT"): Promise<Res> {
    const reply = this.send(handler, version, request, listener);
    await this.node.settle();
    return reply;
  }

  /** Sends a request and returns its response, without making anything durable. */
  async send<Req, Res>(handler: Handler<Req, Res>, version: number, request: object, listener = "PLAINTEXT"): Promise<Res> {
    const asked = pass(handler.api.request as Message<Req, object>, version, request);
    const reply = await handler.handle(asked, this.#context(version, listener));
    return pass(handler.api.response as Message<Res, Res>, version, reply as Res);
  }

  /** Returns the error response that the router would send. */
  refuse<Req, Res>(handler: Handler<Req, Res>, version: number, request: object): Res {
    const asked = pass(handler.api.request as Message<Req, object>, version, request);
    return pass(handler.api.response as Message<Res, Res>, version, handler.refuse(asked, "NOT_COORDINATOR", "Not here"));
  }

  #services(): Services {
    const { groups, transactions, markers, controller, io, replicaSet } = this.node;
    const transactionPartitions = new TransactionPartitions(NODE, controller, transactions, null);
    const settings = { transactionMaxTimeoutMs: 900_000 };
    return {
      groups,
      transactions,
      transactionPartitions,
      markers,
      authorizer: NO_ACLS,
      traffic: new Traffic(),
      recordCheck: { appliesTo: () => false },
      controller,
      io,
      settings,
      partitions: replicaSet,
    } as unknown as Services;
  }

  #context(apiVersion: number, listener: string): RequestContext {
    const address = { host: "127.0.0.1", port: 1 };
    return {
      connection: {
        id: 1,
        listener,
        remote: address,
        local: address,
        onlyBroker: null,
        isForwarded: false,
        principal: "User:ANONYMOUS",
        groups: "",
        clientSoftwareName: "",
        clientSoftwareVersion: "",
        clientId: null,
      },
      clientId: "me",
      apiVersion,
      deadline: this.node.deadline(),
      bufferRef: unpooled,
      services: this.#services(),
      unansweredAppends: new UnansweredAppends(() => ({ answer() {}, skip() {}, holds() {} })),
      holdUntilSent: () => {},
      isGone: false,
      whenInterrupted: () => ({ cancel: () => {} }),
      closeConnection: () => {},
    };
  }
}

/** Encodes and decodes a message in `version`. */
function pass<Read, Written>(message: Message<Read, Written>, version: number, value: Written): Read {
  const writer = new Writer();
  encode(message, version, value, writer);
  return decode(message, version, new Reader(writer.finishJoined()));
}

/** Returns all versions of an API in ascending order. */
export function versionsOf(handler: { readonly api: { readonly minVersion: number; readonly maxVersion: number } }): number[] {
  const { minVersion, maxVersion } = handler.api;
  return Array.from({ length: maxVersion - minVersion + 1 }, (_, i) => minVersion + i);
}
