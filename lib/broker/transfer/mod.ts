/** The handlers of the APIs that Kafka does not have. ApiVersions does not list them: see `protocol/own_apis.ts`. */
import type { AnyHandler } from "../handler.ts";
import { importRecords } from "./records.ts";
import { exportUsers, importUsers } from "./users.ts";

export const OWN_HANDLERS: readonly AnyHandler[] = [importRecords, exportUsers, importUsers];
