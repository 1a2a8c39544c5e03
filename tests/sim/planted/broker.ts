/** Planted bugs in broker, coordinator, partitions and client, which the broker suite must find. */
import type { PlantedBug } from "./types.ts";

const planted = (name: string, file: string, line: string, wrong: string, seedsMax?: number): PlantedBug => ({
  ...{ name, suite: "broker", file, line, wrong },
  ...(seedsMax !== undefined && { seedsMax }),
});

export const PLANTED: readonly PlantedBug[] = [
  planted(
    "a produce request is acknowledged before its records are on disk",
    "lib/replication/partition/partition.ts",
    "if (this.isAcknowledged(lastOffset, acks)) waiter.acknowledged(tag, null);",
    "if (lastOffset >= 0) waiter.acknowledged(tag, null);",
    50,
  ),
  planted(
    "the high watermark includes records that are not on disk",
    "lib/replication/partition/partition.ts",
    'this.#step({ kind: "durable", end: durableEndOffset });',
    'this.#step({ kind: "durable", end: logEndOffset });',
  ),
  {
    ...planted(
      "readers see records that are not on disk",
      "lib/replication/partition/partition_reads.ts",
      'return reader === "committed" ? partition.lastStableOffset : partition.highWatermark;',
      'return reader === "committed" ? partition.lastStableOffset : log.logEndOffset;',
    ),
    also: [{
      file: "lib/storage/log/log_reads.ts",
      line: "const end = Math.min(endOffset, this.#log.durableEnd);",
      wrong: "const end = endOffset;",
    }],
  },
  planted(
    "a request starts before earlier requests of its connection are answered",
    "lib/broker/router.ts",
    "return replies.unanswered === 0 ||",
    "return replies.unanswered >= 0 ||",
  ),
  planted(
    "the broker remembers only two batches of each producer",
    "lib/storage/log/producers/producer_rows.ts",
    "const BATCHES_KEPT = 5;",
    "const BATCHES_KEPT = 2;",
  ),
  planted(
    "a gap between sequence numbers is accepted",
    "lib/storage/log/producers/producer_checks.ts",
    "if (last === undefined || addToSequence(last.lastSequence, 1) === baseSequence) return append;",
    "if (last === undefined || addToSequence(last.lastSequence, 1) <= baseSequence) return append;",
  ),
  planted(
    "an older epoch of a producer is not fenced",
    "lib/storage/log/producers/producer_checks.ts",
    "if (epoch < producer.epoch) {",
    "if (epoch < producer.epoch - 1) {",
  ),
  planted(
    "a commit of an older generation is accepted",
    "lib/state/groups/offsets/commits.ts",
    'if (generation !== group.generation) return "ILLEGAL_GENERATION";',
    'if (generation > group.generation) return "ILLEGAL_GENERATION";',
  ),
  planted(
    "a commit is acknowledged before it is durable",
    "lib/state/groups/offsets/commits.ts",
    `  const reply: CommitReply = { error: "NONE", topics };
  if (records.length === 0) return context.reply(command.requestId, reply);
  context.append(records, (later, error) => later.reply(command.requestId, error === null ? reply : { error, topics: [] }));
}

function refuseCommit(`,
    `  const reply: CommitReply = { error: "NONE", topics };
  context.reply(command.requestId, reply);
  if (records.length > 0) context.append(records, () => {});
}

function refuseCommit(`,
  ),
  planted(
    "a member stays in its group after its session has expired",
    "lib/state/groups/classic/session.ts",
    `      removeMember(context, group, member);
      return rebalanceAfterRemoval(context, group);
    }
  }`,
    `      return;
    }
  }`,
  ),
  planted(
    "a metadata change is confirmed before it is committed",
    "lib/controller/commands/proposals.ts",
    "await this.#applied(index, driver.raft.term, records, deadline);",
    "void this.#applied(index, driver.raft.term, records, deadline);",
  ),
  planted(
    "the client treats a timeout as a rejection",
    "lib/client/producer/produce_error_kind.ts",
    '  "REQUEST_TIMED_OUT",\n  "NOT_ENOUGH_REPLICAS_AFTER_APPEND",',
    '  "NOT_ENOUGH_REPLICAS_AFTER_APPEND",',
  ),
  planted(
    "the client retries a batch after later ones",
    "lib/client/producer/partition_queue.ts",
    "this.waiting.splice(at < 0 ? this.waiting.length : at, 0, batch);",
    "this.waiting.push(batch);",
    1_700,
  ),
  {
    // A later hunt with ten thousand seeds did not find this bug.
    ...planted(
      "the client takes the latest acknowledgement for that of the latest batch",
      "lib/client/producer/partition_queue.ts",
      "    if (isNewer) this.#lastAcknowledged = last;",
      "    this.#lastAcknowledged = last;",
    ),
    script: "tests/sim/scripts/broker/retry_acknowledged_after_later_batch.json",
  },
  {
    ...planted(
      "committed offsets of a deleted topic apply to a new one of the same name",
      "lib/coordinator/committed_offsets.ts",
      "return committed.topicId === ZERO_UUID || committed.topicId === image.topics.get(topic)?.topicId;",
      "return committed.topicId === ZERO_UUID || image.topics.has(topic);",
    ),
    also: [{ file: "lib/state/groups/groups_machine.ts", line: "        deleteTopicOffsets(context, command.topics);\n", wrong: "" }],
  },
  planted(
    "the client commits one record too many",
    "lib/client/consumer/assigned_partition.ts",
    "this.committable = this.#position;",
    "this.committable = this.#position === null ? null : this.#position + 1;",
  ),
  {
    // Found once in eleven thousand seeds.
    ...planted(
      "a coordinator keeps offsets of topics that were deleted while it was down",
      "lib/coordinator/groups.ts",
      '      opened: (host) => host.submit({ kind: "existingTopics", topics: controller.image.topics }),\n',
      "",
    ),
    // Reads would still hide these offsets.
    also: [{
      file: "lib/coordinator/committed_offsets.ts",
      line: "committed !== null && isCurrent(image, topic, committed)",
      wrong: "committed !== null",
    }],
    script: "tests/sim/scripts/broker/offset_outlives_its_topic.json",
  },
  planted(
    "DeleteRecords deletes one record too many",
    "lib/storage/log/partition_log.ts",
    "Math.min(offset, this.#state.highWatermark)",
    "Math.min(offset + 1, this.#state.highWatermark)",
  ),
  {
    // Found once in ten thousand seeds.
    ...planted(
      "DeleteRecords fails after it has taken effect, because the disk is full",
      "lib/storage/log/partition_log.ts",
      "if (!isMoved || error instanceof Closed) throw error;",
      "throw error;",
    ),
    script: "tests/sim/scripts/broker/start_moved_on_a_full_disk.json",
  },
  planted(
    "DeleteRecords of all records deletes nothing",
    "lib/replication/partition/deletions.ts",
    "const target = offset === -1 ? highWatermark : offset;",
    "const target = offset === -1 ? 0 : offset;",
  ),
  planted(
    "DeleteRecords is confirmed before it is durable",
    "lib/storage/log/partition_log.ts",
    "start, highWatermark);\n    await this.#queueChange(",
    "start, highWatermark);\n    void this.#queueChange(",
  ),
  planted(
    "responses are sent in the order in which handlers finish",
    "lib/broker/connections/reply_writer.ts",
    "if (slot === this.#first) this.#collectReady();",
    `if (slot !== this.#first) {
      for (let before = this.#first; before !== null; before = before.next) {
        if (before.next !== slot) continue;
        before.next = slot.next;
        if (slot === this.#last) this.#last = before;
        break;
      }
      slot.next = this.#first;
      this.#first = slot;
    }
    this.#collectReady();`,
  ),
  planted(
    "lost wakeup: a produce request that arrives during another write",
    "lib/replication/partition/partition.ts",
    "if (durableEndOffset < logEndOffset) this.#awaitSync();",
    "if (durableEndOffset > logEndOffset) this.#awaitSync(logEndOffset - 1);",
  ),
  planted(
    "lost wakeup: fetches when the high watermark advances",
    "lib/replication/partition/partition.ts",
    "this.#replicated.advanceTo(highWatermark);\n    this.#watchers.notify();",
    "this.#replicated.advanceTo(highWatermark);",
  ),
  planted(
    "lost wakeup: joins when the last member has joined",
    "lib/state/groups/classic/rebalance.ts",
    'if (group.state === "PreparingRebalance" && group.initialDelay === null && group.allJoined) completeJoin(context, group);\n}\n\n/** Completes the rebalance after',
    'if (group.state === "PreparingRebalance" && group.initialDelay !== null && group.allJoined) completeJoin(context, group);\n}\n\n/** Completes the rebalance after',
  ),
  planted(
    "lost wakeup: syncs that arrive before that of the leader",
    "lib/state/groups/classic/session.ts",
    "if (later.answerSync(member, error === null ? assignmentOf(group, member) : syncRefused(error))) later.keepAlive(member);",
    "if (member.memberId !== group.leader) continue;\n      if (later.answerSync(member, error === null ? assignmentOf(group, member) : syncRefused(error))) later.keepAlive(member);",
  ),
  planted(
    "memory for fetched records is not released after the response",
    "lib/broker/fetch/fetch_budget.ts",
    "if (--count === 0) this.#release(usedBytes, client);",
    "if (--count < 0) this.#release(usedBytes, client);",
  ),
  planted(
    "memory for incomplete requests is not released",
    "lib/broker/connections/frame_reader.ts",
    "    partial.release();\n    this.#budget.releasePartial(partial.bytes.length);",
    "    partial.release();",
  ),
  planted(
    "a file evicted from the cache of open files stays open",
    "lib/storage/directory/file_cache.ts",
    "      this.#open.delete(path);\n      return this.#close(open);",
    "      this.#open.delete(path);\n      return;",
  ),
  planted(
    "the response for an idempotency key is forgotten at once",
    "lib/http/api/idempotency.ts",
    "if (!isKept) this.#forget(key, entry);",
    "if (isKept) this.#forget(key, entry);",
  ),
  planted(
    "an offset reset over HTTP is confirmed before it is committed",
    "lib/admin/v1/groups/groups.ts",
    "await applyReset(services, id, steps, { caller, deadline });",
    "applyReset(services, id, steps, { caller, deadline }).catch(() => {});",
  ),
  planted(
    "a list of topics over HTTP omits the last one",
    "lib/http/api/paging.ts",
    "const rows = left.slice(0, limit);",
    "const rows = left.length > 3 ? left.slice(0, -1) : left.slice(0, limit);",
  ),
  planted(
    "a stopped node continues to apply retention",
    "lib/storage/node_storage.ts",
    "    this.#maintenance.stop();\n    const closed",
    "    const closed",
  ),
  {
    name: "a partition goes to a new member before its owner has given it up",
    suite: "broker",
    file: "lib/state/groups/consumer/assignment.ts",
    line: "if (input.isTaken(topicId, partition)) isWaiting = true;",
    wrong: "if (target.size === 0) isWaiting = true;",
  },
];
