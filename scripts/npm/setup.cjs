// `barnabas/setup`: the global set-up for vitest and jest. Starts a broker for the whole run, or a cluster of BARNABAS_NODES nodes, and
// puts its address into KAFKA_BOOTSTRAP_SERVERS.
const { Broker, Cluster } = require("./cjs/mod.js");

const started = [];

async function setup() {
  const nodes = process.env.BARNABAS_NODES;
  if (nodes !== undefined && !/^[1-9]\d*$/.test(nodes)) {
    throw new Error(`Cannot use BARNABAS_NODES="${nodes}": set it to a number of nodes`);
  }
  const running = await (nodes === undefined ? Broker.start({ storage: "memory" }) : Cluster.start({ nodes: Number(nodes) }));
  started.push(running);
  process.env.KAFKA_BOOTSTRAP_SERVERS = running.bootstrapServers;
  return teardown;
}

async function teardown() {
  for (const running of started.splice(0)) await running[Symbol.asyncDispose]();
}

module.exports = Object.assign(setup, { teardown });
