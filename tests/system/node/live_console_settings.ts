/** The effects of the console's dynamic settings, for `tests/system/node/live_settings_test.ts`. */
import { expect } from "bun:test";
import { startLaggingNode } from "../../support/console/lagging_node.ts";

const changesStatus = (field: string, value: string) => async () => {
  await using node = await startLaggingNode();
  await node.call("PATCH", "/cluster/configs", { set: { [`cluster.${field}`]: value } });
  expect(await node.call("GET", "/../status")).toMatchObject({ [field]: value });
};

const changesTrouble = (set: object, trouble: string | null) => async () => {
  await using node = await startLaggingNode();
  await node.commit("nightly", 1);
  await node.join("nightly");
  await node.passMinutes(0.5);
  expect((await node.call("GET", "/groups/nightly/offsets")).offsets).toMatchObject([{ trouble: "far-behind" }]);
  await node.call("PATCH", "/cluster/configs", { set });
  expect((await node.call("GET", "/groups/nightly/offsets")).offsets).toMatchObject([{ trouble }]);
};

export const CONSOLE_BEHAVIOURS = {
  "cluster.name": changesStatus("name", "Staging Zürich"),
  "cluster.color": changesStatus("color", "orange"),
  "lag.stuck.ms": changesTrouble({ "lag.stuck.ms": 20_000 }, "stuck"),
  "lag.behind.ms": changesTrouble({ "lag.behind.ms": 48 * 3_600_000 }, null),
  "lag.ignored.groups": changesTrouble({ "lag.ignored.groups": "other,night*" }, null),
};
