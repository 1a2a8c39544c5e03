/**
 * Forwards metadata commands to the controller. If this node is the controller, executes the commands that other brokers forward. Commands
 * use dedicated connections, so that bulk data does not delay them.
 */
import { type Deadline, DeadlineExceeded, Overloaded } from "../../io/mod.ts";
import { decode, DecodeError, type NodeId, nodeId, type Reader, type RequestPrefix } from "../../protocol/mod.ts";
import { decodeCommand, decodeReply, encodeCommand, encodeReply, type MetadataCommand, type MetadataReplies } from "../../state/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { CommandTooLarge, NotController } from "../errors.ts";
import { ElectionRequests } from "./election_requests.ts";
import { FactExchange } from "./fact_exchange.ts";
import type { IncomingConnection, OutgoingConnection, PeerNetwork, PurposeHandler } from "../../peers/mod.ts";
import { Command, DescribeQuorum, Facts, YieldLeadership } from "./messages.ts";
import type { QuorumStatus } from "../types.ts";

export interface Executed<Kind extends MetadataCommand["kind"]> {
  readonly reply: MetadataReplies[Kind];
  /** Raft index of the entry with the result. */
  readonly index: number;
}

/** Executes a command on this node. @throws {NotController} @throws {Overloaded} @throws {DeadlineExceeded} */
export type Execute = (command: MetadataCommand, isDryRun: boolean, deadline: Deadline) => Promise<Executed<MetadataCommand["kind"]>>;

/** The functions of this node's controller that other nodes call. */
export interface CommandExecutor {
  readonly execute: Execute;
  readonly quorum: () => QuorumStatus;
  /** Called when a connection to another node was opened. */
  readonly onConnected: () => void;
}

const PURPOSE = "commands";
/** Longest timeout that fits into the int32 field of a forwarded command. A longer configured timeout is reduced to this value. */
const BUDGET_MS_MAX = 2 ** 31 - 1;
/** Space in a message for the header and for all fields except the command or the reply. */
const ENVELOPE_BYTES = 64;
const log = logOf("controller");

export class RemoteCommands implements PurposeHandler {
  readonly facts: FactExchange;
  readonly elections: ElectionRequests;
  readonly #network: PeerNetwork;
  readonly #connections: ReadonlyMap<NodeId, OutgoingConnection>;
  /** Maximum size of a command or a reply. The receiver of a larger one would close the connection, which all commands share. */
  readonly #bytesMax: number;
  #executor: CommandExecutor | null = null;

  /** Sets up the connections that carry commands to and from the other nodes. Call this before `network.start`. */
  constructor(network: PeerNetwork) {
    this.#network = network;
    this.#bytesMax = network.context.settings.messageBytesMax - ENVELOPE_BYTES;
    this.#connections = network.perNode((node) => network.connectTo(node, PURPOSE, { onOpen: () => this.#executor?.onConnected() }));
    this.facts = new FactExchange(network.context.io, this.#connections);
    this.elections = new ElectionRequests(network.nodeId, this.#connections);
    network.handle(PURPOSE, this);
  }

  /** Sets the controller that executes the commands. Until then, commands of other nodes are refused. */
  serve(executor: CommandExecutor): void {
    this.#executor = executor;
  }

  /**
   * Sends a command to the controller and waits for the reply.
   * @throws {NotController} if the node cannot be reached or is not the controller.
   * @throws {Overloaded}
   * @throws {CommandTooLarge}
   * @throws {DeadlineExceeded} The outcome is then unknown.
   */
  send<Kind extends MetadataCommand["kind"]>(
    controller: NodeId,
    command: Extract<MetadataCommand, { readonly kind: Kind }>,
    isDryRun: boolean,
    deadline: Deadline,
  ): Promise<Executed<Kind>> {
    const { deadlines, clock } = this.#network.context.io;
    const connection = this.#connections.get(controller);
    if (connection?.isOpen !== true) return Promise.reject(new NotController(controller, false));
    const budgetMs = Math.min(BUDGET_MS_MAX, Math.max(1, Math.floor(deadline.at - clock.mono())));
    const draft = { isDryRun, budgetMs, command: encodeCommand(command) };
    if (draft.command.length > this.#bytesMax) {
      return Promise.reject(new CommandTooLarge("request", this.#bytesMax, command.isRetry === true));
    }
    return deadlines.call<Executed<Kind>>(deadline, `node ${controller}`, (resolver) => {
      connection.request(Command, draft, ({ failure, isUnknown, leader, index, reply }) => {
        if (failure === null) return resolver.resolve({ index, reply: decodeReply(reply) as MetadataReplies[Kind] });
        if (failure === "overloaded") return resolver.reject(new Overloaded("metadata proposals", 0));
        if (failure === "deadline") return resolver.reject(new DeadlineExceeded(deadline.op, "metadata", budgetMs));
        if (failure === "too large") return resolver.reject(new CommandTooLarge("reply", this.#bytesMax, isUnknown));
        if (failure === "failed") {
          return resolver.reject(new Error(`Cannot change the metadata: see the log of node ${controller} for the cause`));
        }
        resolver.reject(new NotController(leader < 0 ? null : nodeId(leader), isUnknown));
      }, () => resolver.reject(new NotController(null, true)));
    });
  }

  get network(): PeerNetwork {
    return this.#network;
  }

  /** Returns the state of the Raft group as its leader knows it. @throws {NotController} @throws {DeadlineExceeded} */
  quorumOf(leader: NodeId, deadline: Deadline): Promise<QuorumStatus> {
    const connection = this.#connections.get(leader);
    if (connection?.isOpen !== true) return Promise.reject(new NotController(leader, false));
    return this.#network.context.io.deadlines.call<QuorumStatus>(deadline, `node ${leader}`, (resolver) => {
      connection.request(DescribeQuorum, {}, (status) => {
        if (status.leader !== leader) return resolver.reject(new NotController(null, false));
        resolver.resolve({
          ...status,
          leader,
          snapshotFailure: null,
          voters: status.voters.map((voter) => ({ ...voter, id: nodeId(voter.id) })),
          observers: status.observers.map((observer) => ({ ...observer, id: nodeId(observer.id) })),
        });
      }, () => resolver.reject(new NotController(null, false)));
    });
  }

  // ── called by the listener ──────────────────────────────────────────────────────────────────────────────────────────

  onOpen(): void {}
  onClose(): void {}

  onRequest(connection: IncomingConnection, { apiKey, apiVersion, correlationId }: RequestPrefix, body: Reader): void {
    if (apiKey === DescribeQuorum.key) {
      decode(DescribeQuorum.request, apiVersion, body);
      return this.#describeQuorum(connection, correlationId);
    }
    if (apiKey === Facts.key) {
      decode(Facts.request, apiVersion, body);
      return void this.facts.answer(connection, correlationId);
    }
    if (apiKey === YieldLeadership.key) {
      this.elections.onRequest(decode(YieldLeadership.request, apiVersion, body).partitions);
      return connection.respond(YieldLeadership, correlationId, {});
    }
    if (apiKey !== Command.key) throw new DecodeError("request header", "apiKey", `${apiKey} is unknown`, 0);
    const { isDryRun, budgetMs, command } = decode(Command.request, apiVersion, body);
    void this.#answer(command, isDryRun, budgetMs).then((response) => connection.respond(Command, correlationId, response));
  }

  #describeQuorum(connection: IncomingConnection, correlationId: number): void {
    const status = this.#executor?.quorum() ?? { leader: null, term: 0, highWatermark: 0, voters: [], observers: [] };
    connection.respond(DescribeQuorum, correlationId, { ...status, leader: status.leader ?? -1 });
  }

  async #answer(bytes: Uint8Array, isDryRun: boolean, budgetMs: number) {
    const refusal = { isUnknown: false, leader: -1, index: 0, reply: NOTHING };
    if (this.#executor === null) return { ...refusal, failure: "not controller" };
    try {
      const deadline = this.#network.context.io.deadlines.in("forwarded command", budgetMs);
      const { reply, index } = await this.#executor.execute(decodeCommand(bytes), isDryRun, deadline);
      const encoded = encodeReply(reply);
      if (encoded.length > this.#bytesMax) return { ...refusal, failure: "too large", isUnknown: !isDryRun };
      return { ...refusal, failure: null, index, reply: encoded };
    } catch (error) {
      if (error instanceof NotController) {
        return { ...refusal, failure: "not controller", isUnknown: error.outcomeUnknown, leader: error.leader ?? -1 };
      }
      if (error instanceof Overloaded) return { ...refusal, failure: "overloaded" };
      if (error instanceof DeadlineExceeded) return { ...refusal, failure: "deadline" };
      log("error", "Cannot execute a command of another node", { cause: String(error) });
      return { ...refusal, failure: "failed", isUnknown: true };
    }
  }
}

const NOTHING = new Uint8Array(0);
