// `barnabas/teardown`: stops the broker or cluster of `barnabas/setup`. jest needs this step in a module of its own.
module.exports = require("./setup.cjs").teardown;
