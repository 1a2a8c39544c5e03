/** `barnabas bucket take-over`: lets a fenced cluster write to its bucket again (decision 96). */
import type { Responses } from "../../admin/mod.ts";
import { command } from "../framework/declare.ts";
import { openApi, URL_FLAG } from "../http/api.ts";

export const takeOver = command({
  name: "take-over",
  summary: "take the bucket back from another cluster, or continue with disks that are older than it",
  details: `For a cluster that "barnabas doctor" reports as fenced, for example because somebody has used --restore on its prefix.
The other cluster is fenced instead. Records that only that one had stay in the bucket until "barnabas bucket confirm".`,
  connects: true,
  isDestructive: true,
  json: "url, state, lostTopicCount, …",
  flags: { "url": URL_FLAG },
  arguments: {},
  examples: [{ command: "barnabas bucket take-over", does: "after a restore by mistake" }],
  async run(context, { flags }) {
    const api = await openApi(context, flags);
    const health = await api.json<Responses.BucketStatus["health"]>("/v1/bucket/takeover", "state", { method: "POST" });
    await context.out.result(health, () => `This cluster writes to ${health.url} again\n`);
    if (health.lostTopicCount > 0) context.out.note('The bucket has records that this cluster lacks. "barnabas bucket status" lists them');
  },
});
