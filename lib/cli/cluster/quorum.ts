/** `barnabas cluster quorum`: shows the leader and the replicas of the metadata log. Source: KIP-595, KIP-836. */
import type { QuorumVoter } from "../../client/mod.ts";
import { command } from "../framework/declare.ts";
import { MAJORITY_MUST_RUN } from "../framework/majority.ts";
import { timeText } from "../framework/values.ts";

export const quorum = command({
  name: "quorum",
  summary: "show the leader and the replicas of the metadata log",
  connects: true,
  json: "leaderId, leaderEpoch, highWatermark, voters, observers",
  flags: {},
  arguments: {},
  examples: [{ command: "barnabas cluster quorum", does: "leader, voters and their lag" }],
  async run({ clients, out }) {
    const admin = await clients.admin();
    const found = await admin.describeQuorum();
    const leaderEnd = found.voters.find(({ id }) => id === found.leaderId)?.logEndOffset ?? found.highWatermark;
    const row = (role: string) => ({ id, logEndOffset, lastFetchTimestamp, lastCaughtUpTimestamp }: QuorumVoter) => [
      id,
      id === found.leaderId ? "leader" : role,
      logEndOffset < 0 ? null : logEndOffset,
      logEndOffset < 0 ? null : Math.max(0, leaderEnd - logEndOffset),
      timeText(lastFetchTimestamp),
      timeText(lastCaughtUpTimestamp),
    ];
    await out.result(found, () =>
      [
        out.fields([["Leader", found.leaderId < 0 ? `none: ${MAJORITY_MUST_RUN}` : found.leaderId], [
          "Epoch",
          found.leaderEpoch,
        ], ["High watermark", found.highWatermark]]),
        out.table(
          [
            { title: "NODE", align: "right" },
            { title: "ROLE" },
            { title: "END", align: "right" },
            { title: "LAG", align: "right" },
            { title: "LAST FETCH" },
            { title: "LAST CAUGHT UP" },
          ],
          [...found.voters.map(row("voter")), ...found.observers.map(row("observer"))],
        ),
      ].join("\n"));
  },
});
