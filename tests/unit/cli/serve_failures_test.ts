/** Exit codes and advice of `serve` if the broker cannot start. */
import { expect, test } from "bun:test";
import { refuse } from "../../../lib/cli/serve/serve.ts";
import { NodeSettings } from "../../../lib/config/mod.ts";
import { NotController } from "../../../lib/controller/mod.ts";
import { DeadlineExceeded, IoFailed } from "../../../lib/io/mod.ts";

const CLUSTER = { "node.id": "1", "controller.quorum.voters": "1@a:9093,2@b:9093,3@c:9093" };

function refusal(error: Error, settings: Readonly<Record<string, string>> = {}) {
  const ended = { text: "", code: 0 };
  const exit = (code: number): never => {
    ended.code = code;
    throw new Error("exit");
  };
  const host = { writeError: (text: string) => void (ended.text += text), exit };
  expect(() => refuse(host, error, new NodeSettings(new Map(Object.entries(settings))))).toThrow("exit");
  return ended;
}

test.each([["EIO", 70], ["ENOSPC", 70], ["EDQUOT", 70], ["EACCES", 78]])("%s after storage has opened exits with %d", (code, exitCode) => {
  expect(refusal(new IoFailed("write", "/data/meta.json.tmp", code)).code).toBe(exitCode);
});

test("EACCES mentions the data directory for a file, but not for a port", () => {
  expect(refusal(new IoFailed("open", "/data/x", "EACCES")).text).toContain("data directory");
  const { text } = refusal(new IoFailed("listen on", "127.0.0.1:92", "EACCES"));
  expect(text).toContain("1024");
  expect(text).not.toContain("data directory");
});

test("a timeout blames the local disk unless the node waits for other nodes", () => {
  const blamed = "The disk does not respond";
  expect(refusal(new DeadlineExceeded("start", "metadata", 1)).text).toContain(blamed);
  expect(refusal(new DeadlineExceeded("start", { path: "/data/meta.json" }, 1), CLUSTER).text).toContain(blamed);
  expect(refusal(new DeadlineExceeded("start", "registration of 3 brokers", 1), CLUSTER)).toEqual({
    text: expect.stringContaining("Check that the other nodes run"),
    code: 70,
  });
});

test("a missing controller is reported without a stack trace", () => {
  const error = new NotController(null, false);
  expect(refusal(error, CLUSTER)).toEqual({ text: `Cannot start: ${error.message}\n`, code: 70 });
});
