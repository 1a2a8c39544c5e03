/** Settings of `barnabas cluster start` with free ports, so that tests do not need the default ports. */
import { prepareNodes } from "../../lib/cli/cluster/local_nodes.ts";
import type { Io } from "../../lib/io/mod.ts";
import { hostProcess } from "../../lib/io/real/process.ts";
import { freePort } from "./free_ports.ts";

/** Writes the settings of the nodes, as if the cluster had run on free ports before. */
export async function chooseFreePorts(io: Io, directory: string): Promise<void> {
  const listen: Io["net"]["listen"] = (address, ...rest) => io.net.listen({ ...address, port: freePort() }, ...rest);
  await prepareNodes({ ...io, net: { ...io.net, listen } }, hostProcess, directory);
}
