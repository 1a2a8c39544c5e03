/** All scenarios, by name, in the order in which they run. */
import * as configs from "./configs.ts";
import * as consumerGroups from "./consumer_groups.ts";
import * as data from "./data.ts";
import * as groups from "./groups.ts";
import * as requestOrder from "./request_order.ts";
import * as settingValues from "./setting_values.ts";
import * as shareGroups from "./share_groups.ts";
import * as shareRecords from "./share_records.ts";
import * as topics from "./topics.ts";
import * as transactions from "./transactions.ts";
import * as unusedFeatures from "./unused_features.ts";

export { coordinatorReady } from "./groups.ts";
export const scenarios = {
  ...topics.scenarios,
  ...configs.scenarios,
  ...settingValues.scenarios,
  ...data.scenarios,
  ...groups.scenarios,
  ...consumerGroups.scenarios,
  ...transactions.scenarios,
  ...unusedFeatures.scenarios,
  ...requestOrder.scenarios,
  ...shareGroups.scenarios,
  ...shareRecords.scenarios,
};
