/**
 * WriteTxnMarkers, versions 1-2: writes commit and abort markers to partitions that this node leads (KIP-98). Normally the transaction
 * coordinator sends this request. `kafka-transactions abort` also sends it, to end a hanging transaction.
 */
import {
  errorCode,
  type KafkaErrorName,
  WriteTxnMarkers,
  type WriteTxnMarkersRequest,
  type WriteTxnMarkersResponse,
} from "../../protocol/mod.ts";
import { denial, hasOnCluster, whole } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";

type Marker = WriteTxnMarkersRequest["markers"][number];
type ErrorOf = (topic: string, partition: number) => KafkaErrorName;

export const writeTxnMarkers = handler<WriteTxnMarkersRequest, WriteTxnMarkersResponse>({
  api: WriteTxnMarkers,
  access: whole((_request, context) => hasOnCluster(context, "cluster-action") ? null : denial(context, "alter", "cluster")),

  async handle({ markers }, context) {
    return { markers: await Promise.all(markers.map(async (marker) => rowOf(marker, await write(marker, context)))) };
  },

  refuse: ({ markers }, error) => ({ markers: markers.map((marker) => rowOf(marker, () => error)) }),
});

async function write(marker: Marker, { services, deadline }: RequestContext): Promise<ErrorOf> {
  const { producerEpoch, transactionResult, topics, coordinatorEpoch, transactionVersion } = marker;
  const producerId = Number(marker.producerId);
  if (!Number.isSafeInteger(producerId) || producerId < 0 || producerEpoch < 0) return () => "INVALID_PRODUCER_ID_MAPPING";
  const results = await services.markers.write({
    isCommit: transactionResult,
    producerId,
    producerEpoch,
    coordinatorEpoch,
    isNewEpoch: transactionVersion >= 2,
    partitions: new Map(topics.map(({ name, partitionIndexes }) => [name, partitionIndexes])),
  }, deadline);
  const errors = new Map(results.map(({ topic, partition, error }) => [`${partition}/${topic}`, error]));
  return (topic, partition) => errors.get(`${partition}/${topic}`) ?? "UNKNOWN_SERVER_ERROR";
}

function rowOf({ producerId, topics }: Marker, errorOf: ErrorOf): WriteTxnMarkersResponse["markers"][number] {
  return {
    producerId,
    topics: topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, errorCode: errorCode(errorOf(name, partitionIndex)) })),
    })),
  };
}
