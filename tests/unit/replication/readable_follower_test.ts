/** Tests when consumers may read the log of a follower. */
import { expect, test } from "bun:test";
import { unpooled } from "../../../lib/io/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { batch, NODE, partitionState, setUp } from "../../support/replication/partition_setup.ts";

const replicas = [NODE, nodeId(2), nodeId(3)];
const FOLLOWING = { leader: 2, leaderEpoch: 4, replicas, isr: replicas };

/** Returns a follower with two committed records of epoch 4. They are not synced yet. */
function setUpFollower() {
  const { partition, log } = setUp({ state: FOLLOWING });
  const records = batch(2, { baseOffset: 0, leaderEpoch: 4 });
  partition.copy(4, 2, { startOffset: 0, previousEpoch: -1, logStartOffset: 0, records }, unpooled);
  const confirm = (leaderEpoch: number, highWatermark: number) =>
    partition.copy(
      leaderEpoch,
      highWatermark,
      { startOffset: 2, previousEpoch: 4, logStartOffset: 0, records: new Uint8Array() },
      unpooled,
    );
  return { partition, log, confirm };
}

test("a follower is readable from the sync of its committed records until it closes", () => {
  const { partition, log } = setUpFollower();
  expect(partition.isReadableFollower).toBe(false);
  log.sync();
  expect(partition.isReadableFollower).toBe(true);
  partition.close("NOT_LEADER_OR_FOLLOWER");
  expect(partition.isReadableFollower).toBe(false);
});

test("after a leader change, a follower is not readable until the new leader has confirmed its high watermark", () => {
  const { partition, log, confirm } = setUpFollower();
  log.sync();
  partition.update(partitionState({ ...FOLLOWING, leader: 3, leaderEpoch: 5 }));
  expect(partition.isReadableFollower).toBe(false);
  confirm(5, 1);
  expect(partition.isReadableFollower).toBe(false);
  confirm(5, 2);
  expect(partition.isReadableFollower).toBe(true);
});
