// `barnabas/setup`: the global set-up for vitest and jest. Starts a broker for the whole run, and
// puts its address into KAFKA_BOOTSTRAP_SERVERS.
const { Broker } = require("./cjs/mod.js");

const started = [];

async function setup() {
  const running = await Broker.start({ storage: "memory" });
  started.push(running);
  process.env.KAFKA_BOOTSTRAP_SERVERS = running.bootstrapServers;
  return teardown;
}

async function teardown() {
  for (const running of started.splice(0)) await running[Symbol.asyncDispose]();
}

module.exports = Object.assign(setup, { teardown });
