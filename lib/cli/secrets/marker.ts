/** Marks a data directory that has run with a secrets directory, so that a forgotten flag cannot open it to everyone (decision 51). */
import type { BrokerSettings } from "../../config/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import { logOf } from "../../telemetry/mod.ts";

const markerOf = (host: HostProcess, { logDirs }: BrokerSettings): string => `${host.absolutePath(logDirs)}/secured`;

/** Creates the marker in the directory of a running node. Skips a node that only logs denials, because that step must be reversible. */
export async function markSecured(host: HostProcess, values: BrokerSettings): Promise<void> {
  if (values.secretsDir === "" || values.authorizerLogOnly) return;
  const path = markerOf(host, values);
  await host.writeText(path, "").catch(({ message }: Error) =>
    logOf("config")("warn", "Cannot mark the data as secured: a start without --secure would open it", { path, cause: message })
  );
}

/** Returns a problem if the data directory has the marker, but the settings have neither secrets nor ACLs. */
export async function reopeningProblems(host: HostProcess, values: BrokerSettings): Promise<readonly string[]> {
  if (values.secretsDir !== "" || values.authorizerClassName !== "") return [];
  const path = markerOf(host, values);
  // The start itself refuses a directory that it cannot read.
  if (!await host.fileBytes(path).then(() => true, () => false)) return [];
  return [
    `Cannot start without logins and ACLs: the data in "${values.logDirs}" was secured. ` +
    `Add --secure or --secrets as before. To open the data to everyone, delete the file "${path}"`,
  ];
}
