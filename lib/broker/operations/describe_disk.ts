/** Asks any broker for the free space of its disk and the sizes of its replicas. */
import type { Deadline } from "../../io/mod.ts";
import { DescribeLogDirs, type DescribeLogDirsResponse, type NodeId } from "../../protocol/mod.ts";
import { NODE_CALLER } from "../call.ts";
import { isUnexpected } from "../error_mapping.ts";
import type { Services } from "../services.ts";

/** The first version with the size of the disk. */
const VERSION = 4;
const ALL = { topics: null };

/** Returns null if the broker does not answer. */
export async function describeDisk({ nodeId, execute, nodeRequests }: Services, id: NodeId, deadline: Deadline) {
  try {
    const response: DescribeLogDirsResponse | undefined = id === nodeId
      ? await execute(DescribeLogDirs, VERSION, ALL, { caller: NODE_CALLER, deadline }, (own) => own)
      : await nodeRequests?.send(id, DescribeLogDirs, VERSION, ALL, deadline);
    return response?.results.find(({ errorCode }) => errorCode === 0) ?? null;
  } catch (error) {
    if (isUnexpected(error)) throw error;
    return null;
  }
}
