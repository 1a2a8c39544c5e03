/**
 * APIs for clients that Kafka does not have (decision 61). ApiVersions does not list them, because some tools fail on unknown keys. A broker
 * serves them if it supports their level of the feature `barnabas.version`.
 */
import { api, array, bool, bytes, int16, int32, int64, int8, message, nullable, optional, records, string, uuid } from "./schema/mod.ts";

const version = { versions: [0, 0], flexible: 0 } as const;
const outcome = { throttleTimeMs: optional(int32, 0), errorCode: int16, errorMessage: nullable(string) };
const credentials = array({ user: string, mechanism: int8, salt: string, iterations: int32, storedKey: string, serverKey: string });

/** Appends a part of a copy (`records/copies.ts`) to a partition, if its log ends at `offset`. */
export const ImportRecords = api(
  "ImportRecords",
  message({
    name: "ImportRecordsRequest",
    apiKey: 2000,
    ...version,
    fields: {
      topic: string,
      partition: int32,
      offset: int64,
      /** May be empty. */
      records,
      /** Records below this offset are deleted after the append. */
      logStartOffset: int64,
      timeoutMs: int32,
    },
  }),
  message({ name: "ImportRecordsResponse", apiKey: 2000, ...version, fields: outcome }),
);

/** Returns the stored SCRAM keys of all users. */
export const ExportUsers = api(
  "ExportUsers",
  message({ name: "ExportUsersRequest", apiKey: 2001, ...version, fields: {} }),
  message({ name: "ExportUsersResponse", apiKey: 2001, ...version, fields: { ...outcome, credentials } }),
);

/** Stores SCRAM keys that `ExportUsers` has returned. */
export const ImportUsers = api(
  "ImportUsers",
  message({ name: "ImportUsersRequest", apiKey: 2002, ...version, fields: { credentials } }),
  message({ name: "ImportUsersResponse", apiKey: 2002, ...version, fields: outcome }),
);

/** A `window` has the form of `state/share/stored_window.ts`. */
const sharePosition = { topic: string, partition: int32, window: bytes };

/** Returns the positions of a share group, with the state of each unfinished record. Goes to the group's coordinator. */
export const ExportSharePositions = api(
  "ExportSharePositions",
  message({ name: "ExportSharePositionsRequest", apiKey: 2003, ...version, fields: { groupId: string } }),
  message({
    name: "ExportSharePositionsResponse",
    apiKey: 2003,
    ...version,
    fields: { ...outcome, positions: array({ ...sharePosition, topicId: uuid }) },
  }),
);

/** Adds the progress in these positions to a share group, and creates it if necessary. Goes to the group's coordinator. */
export const ImportSharePositions = api(
  "ImportSharePositions",
  message({ name: "ImportSharePositionsRequest", apiKey: 2004, ...version, fields: { groupId: string, positions: array(sharePosition) } }),
  message({
    name: "ImportSharePositionsResponse",
    apiKey: 2004,
    ...version,
    fields: {
      ...outcome,
      isChanged: bool,
      /** Whether the group has finished records that are unfinished in the request. */
      isFurther: bool,
    },
  }),
);

/** Carries a request for the HTTP API or the schema registry, and its response (decision 17). */
export const AdminRequest = api(
  "AdminRequest",
  message({
    name: "AdminRequestRequest",
    apiKey: 2010,
    ...version,
    fields: {
      /** A node of another cluster refuses the request. */
      clusterId: string,
      /** "admin" or "registry". */
      service: string,
      method: string,
      pathAndQuery: string,
      /** JSON, or empty. */
      body: bytes,
      timeoutMs: int32,
    },
  }),
  message({ name: "AdminRequestResponse", apiKey: 2010, ...version, fields: { ...outcome, status: int16, body: bytes } }),
);

/** The own APIs, by the level of the feature that announces them. */
export const OWN_APIS = {
  feature: "barnabas.version",
  levels: [
    { level: 2, apis: [ImportRecords, ExportUsers, ImportUsers, AdminRequest] },
    { level: 3, apis: [ExportSharePositions, ImportSharePositions] },
  ],
} as const;
