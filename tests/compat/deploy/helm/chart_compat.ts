/** Checks the Helm chart with `helm lint` and the schemas of Kubernetes, and its errors. Installs tools, so it runs only by name. */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as install from "../../../support/processes/install.ts";
import { mustRun } from "../../../support/processes/process.ts";
import { CHART, containerOf, find, orSkip, render } from "./release.ts";

setDefaultTimeout(120_000);

const [helm, python] = await Promise.all([orSkip(install.helm()), orSkip(install.python("helm"))]);
const VARIANTS = [
  "",
  "replicas=1,security.enabled=false,networkPolicy.enabled=false",
  "replicas=5,schemaRegistry.enabled=true,security.existingSecret=own,security.hostNames={a.example},storage.className=fast," +
  "settings.num\\.partitions=3,extraEnv[0].name=TZ,extraEnv[0].value=UTC,imagePullSecrets[0].name=pull,tolerations[0].operator=Exists," +
  "networkPolicy.clients[0].podSelector.matchLabels.app=shop,extraEnv[1].name=KEY,extraEnv[1].valueFrom.secretKeyRef.name=a," +
  "extraEnv[1].valueFrom.secretKeyRef.key=b",
  "bucket.url=s3://backups/shop,bucket.restore=copy,bucket.region=eu-west-1,bucket.endpoint=https://s3.example,bucket.existingSecret=keys," +
  "bucket.encryption=aws:kms,bucket.kmsKeyId=alias/shop,bucket.serviceAccountAnnotations.role=writer",
];

describe.skipIf(helm === null)("the Helm chart", () => {
  test.each(VARIANTS)("passes helm lint with values %#", async (values) => {
    await mustRun([helm!, "lint", "--strict", CHART, "--set", values]);
  });

  test.skipIf(python === null)("matches the schemas of Kubernetes 1.28 and 1.37", async () => {
    const objects = (await Promise.all(VARIANTS.map((values) => render(helm!, values)))).flat();
    const folder = await mkdtemp(join(tmpdir(), "barnabas-chart-"));
    const validate = async (version: string, text: string) => {
      await Bun.write(join(folder, "all.yaml"), text);
      return await mustRun([join(python!, "../kubernetes-validate"), "--strict", "-k", version, "all.yaml"], { cwd: folder });
    };
    try {
      const texts = [...new Set(objects.map((object) => JSON.stringify(object)))];
      for (const version of ["1.28", "1.37"]) {
        expect((await validate(version, texts.join("\n---\n"))).stdout.match(/passed for/g)).toHaveLength(texts.length);
      }
      const misspelled = JSON.stringify(find(objects, "StatefulSet")).replace("preStop", "preStopp");
      await expect(validate("1.37", misspelled)).rejects.toThrow("preStopp");
    } finally {
      await rm(folder, { recursive: true });
    }
  });

  test("keeps its secrets and its pods when the cluster grows", async () => {
    const before = await render(helm!, "");
    const after = await render(helm!, "replicas=5", before);
    expect(find(after, "Secret")!.data).toEqual(find(before, "Secret")!.data);
    expect(find(after, "StatefulSet")!.spec).toEqual({ ...find(before, "StatefulSet")!.spec!, replicas: 5 });
    expect(containerOf(after, "StatefulSet").image).toStartWith("barnabas:");
  });

  test("lets only the Job start without the Secrets of extraEnv, and has a policy without its values", async () => {
    const objects = await render(helm!, `${VARIANTS[2]},networkPolicy=null`.replace(/networkPolicy\.clients[^,]+,/, ""));
    const variableIn = (kind: string) => containerOf(objects, kind).env.at(-1);
    expect(variableIn("Job")).toEqual({ name: "KEY", valueFrom: { secretKeyRef: { name: "a", key: "b", optional: true } } });
    expect(variableIn("StatefulSet")).toEqual({ name: "KEY", valueFrom: { secretKeyRef: { name: "a", key: "b" } } });
    expect(find(objects, "NetworkPolicy")).toBeDefined();
  });

  test("gives the nodes the bucket, with its credentials and their account", async () => {
    const objects = await render(helm!, VARIANTS[3]!);
    const variables = Object.entries({
      AWS_ENDPOINT_URL: "https://s3.example",
      AWS_REGION: "eu-west-1",
      BARNABAS_BUCKET_ENCRYPTION: "aws:kms",
      BARNABAS_BUCKET_KMS_KEY_ID: "alias/shop",
      BARNABAS_BUCKET_RESTORE_COPY: "true",
      BARNABAS_BUCKET_URL: "s3://backups/shop",
    }).map(([name, value]) => ({ name, value }));
    const container = { env: expect.arrayContaining(variables), envFrom: [{ secretRef: { name: "keys" } }] };
    expect(find(objects, "StatefulSet")!.spec!.template.spec).toMatchObject({ serviceAccountName: "barnabas", containers: [container] });
    expect(find(objects, "ServiceAccount")).toMatchObject({ metadata: { name: "barnabas", annotations: { role: "writer" } } });
    expect(find(objects, "NetworkPolicy")).toMatchObject({ spec: { policyTypes: ["Ingress"] } });

    const own = await render(helm!, "bucket.url=s3://backups,bucket.restore=takeover,bucket.existingServiceAccount=own");
    expect(find(own, "StatefulSet")!.spec!.template.spec).toMatchObject({ serviceAccountName: "own" });
    expect(containerOf(own, "StatefulSet").env).toContainEqual({ name: "BARNABAS_BUCKET_RESTORE", value: "true" });
    expect(find(own, "ServiceAccount")).toBeUndefined();
    expect(JSON.stringify(await render(helm!, "bucket=null"))).not.toMatch(/BUCKET|AWS_|"ServiceAccount"/);
  });

  test("opens the port between nodes only to the release, and the others to the chosen clients", async () => {
    const client = { ipBlock: { cidr: "10.0.0.0/8" } };
    const objects = await render(helm!, `networkPolicy.clients[0].ipBlock.cidr=${client.ipBlock.cidr}`);
    const release = { from: [{ podSelector: { matchLabels: { "app.kubernetes.io/instance": "barnabas" } } }] };
    const clients = { ports: [{ port: 9092 }, { port: 9644 }], from: [client] };
    expect(find(objects, "NetworkPolicy")).toMatchObject({ spec: { ingress: [release, clients] } });
  });

  test.each([
    ["replicas=0", /replicas.*(minimum|greater)/],
    ["replica=5", /replica.* not allowed/],
    ["replicas=2", "Use 1, or 3 and more"],
    ["settings.log\\.dirs=/tmp", 'Cannot set "log.dirs"'],
    ["extraEnv[0].name=KAFKA_NODE_ID", 'Cannot set "KAFKA_NODE_ID"'],
    ["security.enabled=false", 'Cannot change security.enabled from "true" to "false"'],
    ["security.existingSecret=own", "Cannot change security.existingSecret"],
    ["networkPolicy.enabled=false,networkPolicy.clients[0].ipBlock.cidr=10.0.0.0/8", "Cannot use networkPolicy.clients"],
    ["bucket.restore=takeover", "Cannot use bucket.restore without bucket.url"],
    ["bucket.url=s3://a,bucket.kmsKeyId=b", "Cannot use bucket.kmsKeyId"],
    ["bucket.url=s3://a,bucket.existingServiceAccount=b,bucket.serviceAccountAnnotations.c=d", "Annotate that account yourself"],
    ["storage.size=1Gi", 'Cannot change storage.size from "10Gi" to "1Gi"'],
  ])("refuses an upgrade with %s", async (values, message) => {
    await expect(render(helm!, values, await render(helm!, ""))).rejects.toThrow(message);
  });

  test("refuses new secrets for old volumes", async () => {
    const volume = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: { name: "data-barnabas-0" } };
    await expect(render(helm!, "", [volume])).rejects.toThrow('restore the Secret "barnabas"');
  });
});
