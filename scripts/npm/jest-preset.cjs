// The jest preset `barnabas`: a broker or cluster for the whole run.
module.exports = { globalSetup: require.resolve("./setup.cjs"), globalTeardown: require.resolve("./teardown.cjs") };
