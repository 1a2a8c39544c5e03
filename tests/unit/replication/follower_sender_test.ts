import { expect, test } from "bun:test";
import { type Io, unpooled } from "../../../lib/io/mod.ts";
import { nodeId, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import { defaultSenderSettings, FollowerSender } from "../../../lib/replication/leader/sender.ts";
import type { LocalPartition } from "../../../lib/replication/mod.ts";
import { ReplicaReceiver } from "../../../lib/replication/follower/receiver.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";
import { batch, partitionState } from "../../support/replication/partition_setup.ts";
import { Links } from "./replica_links.ts";

test("FollowerSender lets the next partition read its segments if a waiting one no longer needs to", async () => {
  const time = new ManualTime();
  const links = new Links({ clock: time, timers: time, deadlines: time.deadlines } as unknown as Io, [nodeId(2)]);
  const settings = { ...defaultSenderSettings, readLeaseMs: 0, olderReads: 1 };
  const sender = new FollowerSender(links.network, links.others[0]!, settings, { progressed() {}, lost() {}, tooSlow() {} });
  const link = links.links[0]!;
  link.open(new ReplicaReceiver(links.network));
  const reads: number[] = [];
  const partitions = [0, 1, 2].map((partition) => ({
    ...{ topicId: ZERO_UUID, partition, isLeader: true, leaderEpoch: 0, localStartOffset: 0, logEndOffset: 0, highWatermark: 0 },
    image: partitionState({ partition }),
    expiringTo: 0,
    epochAt: () => 0,
    setFollowerFull() {},
    readRecent: () => null,
    readFromDisk() {
      reads.push(partition);
      return Promise.resolve({ chunks: [batch()], byteLength: batch().length, bufferRef: unpooled });
    },
  }));
  for (const partition of partitions) sender.follow(partition as unknown as LocalPartition);
  time.advance(0);
  await null;
  time.advance(0);
  expect(reads).toEqual([0]);

  partitions[1]!.isLeader = false;
  link.deliverRequest();
  link.deliverResponse(0);
  time.advance(0);
  expect(reads).toEqual([0, 2]);
});
