/**
 * UnregisterBroker, version 0 (KIP-631). Unlike Apache Kafka, always refuses the request, because every broker is a voter in the fixed
 * metadata quorum.
 */
import { errorCode, UnregisterBroker } from "../../protocol/mod.ts";
import { refused } from "../../state/mod.ts";
import { onCluster } from "../access/rules.ts";
import { refusingHandler } from "../handler.ts";

export const unregisterBroker = refusingHandler(
  UnregisterBroker,
  onCluster("alter"),
  ({ brokerId }, { services }) =>
    [...services.controller.image.brokers.keys()].some((id) => id === brokerId)
      ? refused("INVALID_REQUEST", `Cannot unregister broker ${brokerId}: it is a voter of the metadata, and the voters are fixed`)
      : refused("BROKER_ID_NOT_REGISTERED", `Broker ID ${brokerId} is not currently registered`),
  (_request, error, errorMessage) => ({ errorCode: errorCode(error), errorMessage }),
);
