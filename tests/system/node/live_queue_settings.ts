/** The dynamic broker settings for dead letters, for `tests/system/node/live_settings_test.ts`. */
import { expect } from "bun:test";
import { GROUP, Queues } from "../../support/queues/setup.ts";

const group = { "errors.deadletterqueue.topic.name": "dlq.workers" };

export const QUEUE_BEHAVIOURS = {
  async "errors.deadletterqueue.topic.name.prefix"() {
    await using queues = await Queues.start({ group });
    await queues.admin.createTopics([{ name: "dlq.workers", configs: { "errors.deadletterqueue.group.enable": "true" } }]);
    const isUsable = () => queues.cluster.node(1).services.shares.deadLetterTopicOf(GROUP).ok;
    expect(isUsable()).toBe(true);
    await queues.configure({ "errors.deadletterqueue.topic.name.prefix": "dead." }, { type: "broker" });
    expect(isUsable()).toBe(false);
  },

  async "errors.deadletterqueue.auto.create.topics.enable"() {
    await using queues = await Queues.start({ group });
    await queues.produce(["a"]);
    const member = await queues.member("one");
    await member.fetch();
    await queues.configure({ "errors.deadletterqueue.auto.create.topics.enable": "true" }, { type: "broker" });
    await member.acknowledge(["reject", 0]);
    await queues.cluster.until(({ topics }) => topics.has("dlq.workers"));
  },
};
