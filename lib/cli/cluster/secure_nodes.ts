/** The secrets of `barnabas cluster start --secure`. The nodes' properties files name them, so the cluster stays secure without the flag. */
import { adminProtocolOf, NodeSettings, parseProperties, usesTls } from "../../config/mod.ts";
import type { Io } from "../../io/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import { clientInstructions, usesOwnSecrets, writeClientFiles } from "../secrets/client_files.ts";
import { ensureSecrets } from "../secrets/directory.ts";
import { assignments } from "../serve/serve_flags.ts";
import { loadFor } from "../serve/serve_settings.ts";
import { addressOf, type LocalNode } from "./local_nodes.ts";

export interface LocalSecurity {
  readonly scheme: "http" | "https";
  /** URL of the schema registry on each node. Empty if it is off. */
  readonly registryUrls: readonly string[];
  /** Settings for clients. Null if the nodes do not use the secrets in the cluster's directory. */
  readonly instructions: string | null;
}

/** @param directory absolute path. */
export async function secureNodes(
  io: Io,
  host: HostProcess,
  directory: string,
  nodes: readonly LocalNode[],
  flags: { readonly secure: boolean; readonly set: readonly string[] },
): Promise<LocalSecurity> {
  const secrets = `${directory}/secrets`;
  if (flags.secure) {
    await ensureSecrets(io, host, secrets);
    for (const { path } of nodes) {
      const text = await host.readText(`${path}.properties`);
      if (parseProperties(text).lines.findLast(({ name }) => name === "secrets.dir")?.value) continue;
      await host.writeText(`${path}.properties`, `${text.trimEnd()}\nsecrets.dir=${secrets.replaceAll("\\", "\\\\")}\n`);
    }
  }
  const [{ path, ports }] = nodes as readonly [LocalNode];
  // Ignore problems here, because each node reports its own.
  const settings = assignments("set", flags.set, []);
  const { loaded } = await loadFor(host, { configFile: `${path}.properties`, settings, installation: new Map(), problems: [] });
  const { values } = new NodeSettings(loaded.given);
  const scheme = usesTls(adminProtocolOf(values)) ? "https" : "http";
  const registryUrls = values.schemaRegistryEnable ? nodes.map((node) => `${scheme}://${addressOf(node.ports.registry)}`) : [];
  if (values.secretsDir !== secrets || !usesOwnSecrets(loaded)) return { scheme, registryUrls, instructions: null };
  const bootstrap = nodes.map((node) => addressOf(node.ports.kafka)).join();
  const target = {
    directory: secrets,
    user: values.bootstrapUserName,
    bootstrap,
    registryUrl: registryUrls.join() || null,
  };
  await writeClientFiles(host, target);
  return { scheme, registryUrls, instructions: clientInstructions(target, `${scheme}://${addressOf(ports.http)}`) };
}
