/** Checks whether a command failed because a majority of the cluster's nodes is down, and adds this cause to the error message. */
import type { Context } from "./context.ts";
import { type End, endOf, explained, isKafkaError } from "./errors.ts";
import { CheckFailed, CommandFailed, ExitCode } from "./exit.ts";

export const MAJORITY_MUST_RUN = "a majority of the nodes must run";
export const NO_CONTROLLER = `The cluster has no controller: ${MAJORITY_MUST_RUN}`;

/** Longest wait for DescribeQuorum. Apache Kafka does not respond to this request while it has no controller. */
const QUORUM_TIMEOUT_MS = 5000;

/**
 * Returns whether the cluster has an active controller. Uses DescribeQuorum, because Metadata responses contain a controller id even when
 * no controller is elected.
 */
export async function controllerState({ clients, clientsOf }: Context): Promise<"elected" | "none" | "unknown"> {
  const own = clientsOf(clients.bootstrap, Math.min(clients.timeoutMs, QUORUM_TIMEOUT_MS));
  try {
    return (await (await own.admin()).describeQuorum()).leaderId >= 0 ? "elected" : "none";
  } catch (error) {
    // Older clusters do not support this request, and other clusters may not permit it.
    if (isKafkaError(error) || error instanceof CommandFailed) return "unknown";
    throw error;
  } finally {
    await own.close();
  }
}

/** Returns the message and exit code for a failed command. Extends the message if the cluster turns out to have no active controller. */
export async function diagnosed(context: Context, error: unknown): Promise<End> {
  const end = endOf(error, context.clients.bootstrap);
  if (error instanceof CheckFailed) return end;
  const mayBeCause = isKafkaError(error) ? error.retriable : end.exitCode === ExitCode.failed;
  if (!mayBeCause || !context.clients.wasReached || context.interrupted.aborted) return end;
  const state = await controllerState(context);
  if (state === "unknown") return end;
  // A bootstrap server has just responded, so a network error is about another broker.
  const message = isKafkaError(error) ? explained(error) : end.message;
  return { message: [state === "none" ? NO_CONTROLLER : "", message].filter((part) => part !== "").join(". "), exitCode: ExitCode.failed };
}
