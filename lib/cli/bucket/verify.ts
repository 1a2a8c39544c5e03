/** `barnabas bucket verify`: checks all objects of the bucket against their checksums. */
import type { Responses } from "../../admin/mod.ts";
import type { Context } from "../framework/context.ts";
import { command } from "../framework/declare.ts";
import { CheckFailed, CommandFailed } from "../framework/exit.ts";
import { visible } from "../framework/output.ts";
import { counted, sizeText } from "../../base/mod.ts";
import { type HttpApi, openApi } from "../http/api.ts";
import { ByteProgress, follow, readDirectly, SOURCE_FLAGS } from "./source.ts";

type Verification = Responses.BucketVerification;
type Found = Verification & { readonly notes?: readonly string[] };

const RECOVERY = 'With "bucket.restore.skip.damaged=true", a restore reads the packs without their manifests:';

export const verify = command({
  name: "verify",
  summary: "read the whole bucket, and check its checksums",
  details: `The cluster uploads damaged and missing objects again, if it still has their records. With --bucket, this machine
reads the bucket, and nothing is repaired.

The exit code is 0 only if all objects were read and are intact.`,
  connects: true,
  json: "state (done or failed), failure, startedAtMs, checkedBytes, totalBytes, damagedCount, damaged (key, problem)",
  flags: SOURCE_FLAGS,
  arguments: {},
  examples: [
    { command: "barnabas bucket verify", does: "check and repair" },
    { command: "barnabas bucket verify --bucket s3://backups/shop", does: "without a cluster" },
  ],
  async run(context, { flags }) {
    const { io, out } = context;
    let result: Found;
    {
      using progress = new ByteProgress(context, "Verifying");
      const show = ({ checkedBytes, totalBytes }: Verification) => progress.show(checkedBytes, totalBytes);
      result = flags.bucket === null
        ? await verifyInCluster(context, await openApi(context, flags), show)
        : await readDirectly(context, flags, ({ verifyBucket }, store) => verifyBucket(io, store, show));
    }
    const { failure, checkedBytes, damagedCount, damaged, notes = [] } = result;
    const advice = flags.bucket === null
      ? "The cluster uploads the records again if it still has them. Then run this command again"
      : "If the cluster runs, repeat this command without --bucket, so that it uploads the records again";
    const verdict = damagedCount > 0
      ? `${counted(damagedCount, "damaged or missing object")}. ${advice}`
      : failure === null
      ? "all objects are intact"
      : "the rest is unknown";
    const table = out.table([{ title: "OBJECT" }, { title: "PROBLEM" }], damaged.map(({ key, problem }) => [key, problem]));
    const recovery = notes.length === 0 ? "" : `${RECOVERY}\n${notes.map((note) => `- ${visible(note)}\n`).join("")}\n`;
    const hasResult = failure === null || checkedBytes + damagedCount > 0;
    await out.result(result, () => hasResult ? `${table && `${table}\n`}${recovery}Checked ${sizeText(checkedBytes)}: ${verdict}\n` : "");
    if (result.state !== "done") throw new CommandFailed(`Cannot verify the whole bucket: ${failure}`);
    if (damagedCount > 0) throw new CheckFailed();
  },
});

async function verifyInCluster(context: Context, api: HttpApi, show: (now: Verification) => void): Promise<Verification> {
  const { startedAtMs } = await api.json<Verification>("/v1/bucket/verify", "startedAtMs", { method: "POST" });
  for (const statuses = follow(context, api, null);;) {
    const { verification } = (await statuses.next()).value;
    // A new controller may still know an earlier verification.
    if (verification === null || verification.startedAtMs < startedAtMs) {
      throw new CommandFailed("The verification has stopped, because the controller has changed: run this command again");
    }
    if (verification.state !== "running") return verification;
    show(verification);
  }
}
