/** Entry point of the consumer module. */
import type { Io } from "../../io/mod.ts";
import { openCluster } from "../pool.ts";
import type { Cluster, ConsumerApi, ConsumerOptions } from "../types.ts";
import { Consumer } from "./consumer.ts";
import type { GroupProtocol } from "./group/protocol_choice.ts";

/**
 * Creates a consumer without connecting. Its first request opens a connection.
 * @param cluster connection pool. The consumer's `close` also closes the pool.
 * @param defaultProtocol the protocol to try first if `options` has no `groupProtocol`.
 * @throws {KafkaError} `INVALID_CONFIG` for an invalid option.
 */
export function openConsumer(
  io: Io,
  options: ConsumerOptions,
  cluster: Cluster = openCluster(io, options),
  defaultProtocol?: GroupProtocol,
): ConsumerApi {
  return new Consumer(io, options, cluster, defaultProtocol);
}
