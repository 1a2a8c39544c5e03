/** Explains why another node cannot be reached, and what to do about it. */
import { DeadlineExceeded, IoFailed } from "../io/mod.ts";

const CAUSES: Readonly<Record<string, string>> = {
  ECONNREFUSED: "no program listens there. Start that node, or correct its address",
  ENOTFOUND: "the host name does not resolve. Correct it, or check DNS",
  EAI_AGAIN: "DNS does not answer. Check the name server of this machine, or use IP addresses",
  EHOSTUNREACH: "there is no route to this address. Check the address and the network",
  ENETUNREACH: "there is no route to this address. Check the address and the network",
};

/** Returns whether the other machine has answered that no program listens at the address. */
export const isRefused = (error: unknown): boolean => error instanceof IoFailed && error.code === "ECONNREFUSED";

/**
 * Returns true if a connect error shows that the other node is not running: the connection was refused, or the host name does not exist.
 */
export const saysNotRunning = (error: unknown): boolean =>
  error instanceof IoFailed && (error.code === "ECONNREFUSED" || error.code === "ENOTFOUND");

export const tlsProblem = ({ reason }: IoFailed): string =>
  `TLS has failed: ${reason}. Compare the TLS settings and certificates of both nodes`;

/** Turns the error of a failed connection attempt into an explanation for the operator. */
export function whyUnreachable(error: unknown): string {
  if (error instanceof DeadlineExceeded) {
    return `no response within ${Math.round(error.budgetMs)} ms. Check the address, and firewalls between the nodes`;
  }
  if (error instanceof IoFailed) return error.code === "ETLS" ? tlsProblem(error) : CAUSES[error.code] ?? error.message;
  return String(error);
}
