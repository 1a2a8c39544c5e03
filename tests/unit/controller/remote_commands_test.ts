/** Tests commands that one node sends to another over the simulated network. */
import { expect, test } from "bun:test";
import { isUnexpected, kafkaErrorOf } from "../../../lib/broker/mod.ts";
import { RemoteCommands, sameVoters } from "../../../lib/controller/mod.ts";
import { PeerNetwork } from "../../../lib/peers/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { type MetadataCommand, refused } from "../../../lib/state/mod.ts";
import { Cluster, PORT, uuidOf } from "../../support/peers/cluster.ts";

const MESSAGE_BYTES_MAX = 20_000;

/** Starts a node that refuses each topic with a message of `messageBytes`. */
function start(cluster: Cluster, number: number, messageBytes: number) {
  const io = cluster.machine(number).start();
  const voters = [1, 2].map((id) => ({ id: nodeId(id), address: { host: `node${id}`, port: PORT } }));
  const local = {
    nodeId: nodeId(number),
    incarnationId: uuidOf(number),
    clusterId: () => null,
    voters: sameVoters(voters.map(({ id }) => id)),
  };
  const network = new PeerNetwork(io, local, voters, { messageBytesMax: MESSAGE_BYTES_MAX });
  const commands = new RemoteCommands(network);
  const execute = (command: MetadataCommand) => {
    const topics = command.kind === "deleteTopics" ? command.topics : [];
    return Promise.resolve({ index: 1, reply: topics.map(() => refused("INVALID_REQUEST", "m".repeat(messageBytes))) });
  };
  commands.serve({ execute, quorum: () => ({}) as never, onConnected() {} });
  void network.start({ host: `node${number}`, port: PORT });
  return { io, commands };
}

/** Sends a deletion of `name`, and then a small command on the same connection. Returns the Kafka errors of both. */
function outcomesOf(name: string, messageBytes: number, isRetry = false): string[] {
  using cluster = new Cluster();
  const { io, commands } = start(cluster, 1, messageBytes);
  start(cluster, 2, messageBytes);
  cluster.run(1_000);
  const outcomes = ["pending", "pending"];
  for (const [at, topics] of [[{ name }], []].entries()) {
    commands.send(nodeId(2), { kind: "deleteTopics", topics, isRetry }, false, io.deadlines.in("test", 5_000)).then(
      () => outcomes[at] = "NONE",
      (error: unknown) => outcomes[at] = isUnexpected(error) ? String(error) : kafkaErrorOf(error),
    );
  }
  cluster.run(1_000);
  return outcomes;
}

test("RemoteCommands.send() refuses a command above the message limit, and keeps the connection", () => {
  expect(outcomesOf("n".repeat(MESSAGE_BYTES_MAX - 200), 1)).toEqual(["NONE", "NONE"]);
  // JSON needs six bytes for a control character.
  expect(outcomesOf("\x01".repeat(MESSAGE_BYTES_MAX / 5), 1)).toEqual(["POLICY_VIOLATION", "NONE"]);
});

test("RemoteCommands.send() reports an unknown outcome if only the retry of a command is above the message limit", () => {
  expect(outcomesOf("n".repeat(MESSAGE_BYTES_MAX), 1, true)).toEqual(["REQUEST_TIMED_OUT", "NONE"]);
});

test("RemoteCommands.send() reports an unknown outcome if the reply is above the message limit, and keeps the connection", () => {
  expect(outcomesOf("n", MESSAGE_BYTES_MAX - 200)).toEqual(["NONE", "NONE"]);
  expect(outcomesOf("n", MESSAGE_BYTES_MAX)).toEqual(["REQUEST_TIMED_OUT", "NONE"]);
});
