/** `bunfig.toml` preloads this file, so its hook runs after all test files. */
import { afterAll } from "bun:test";
import { afterRun } from "./after_run.ts";

afterAll(() => Promise.all(afterRun.splice(0).map((cleanUp) => cleanUp())), 60_000);
