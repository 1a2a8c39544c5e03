import { expect, test } from "bun:test";
import { type Acl, aclProblem, matchesFilter, matchesHost } from "../../../lib/protocol/mod.ts";

const from = (host: string): Acl => (
  { resourceType: "topic", resourceName: "a", patternType: "literal", principal: "User:a", host, operation: "read", permission: "deny" }
);

test.each([
  ["127.0.0.0/8", ["127.0.0.0", "127.255.255.255", "::ffff:127.0.0.1"], ["128.0.0.0", "126.255.255.255", "7f00::", "*", ""]],
  ["10.1.2.3/23", ["10.1.2.0", "10.1.3.255"], ["10.1.4.0", "10.1.1.255"]],
  ["0.0.0.0/0", ["1.2.3.4"], ["::1"]],
  ["::/0", ["::1"], ["1.2.3.4", "::ffff:1.2.3.4"]],
  ["2001:DB8::/33", ["2001:db8:7fff::1"], ["2001:db8:8000::"]],
  ["fe80::/10", ["fe80::1%eth0"], ["fec0::1"]],
  ["::ffff:10.0.0.0/104", ["10.9.9.9"], ["11.0.0.0"]],
  ["0:0:0:0:0:0:0:1", ["::1"], ["::2", "0.0.0.1"]],
  ["::ffff:7f00:1", ["127.0.0.1"], ["127.0.0.2"]],
])("an ACL for the host %s applies to %j, and not to %j", (host, inside, outside) => {
  expect(aclProblem(from(host))).toBeNull();
  expect([...inside, ...outside].filter((address) => matchesHost(from(host), address))).toEqual(inside);
});

test("aclProblem() refuses hosts that can never match", () => {
  const addresses = [
    "",
    "localhost",
    "cafe",
    "10.*",
    "1.2.3",
    "1.2.3.4.",
    "1.2.3.256",
    "010.0.0.1",
    " 1.2.3.4",
    "1.2.3.4:80",
    "[::1]",
    "1::2::3",
  ];
  for (const host of [...addresses, "0.0.0.0", "::", "1.2.3.4/33", "::/129", "1.2.3.4/", "/8", "10.0.0.0/255.0.0.0", "a.example/24"]) {
    expect([host, aclProblem(from(host))]).toEqual([host, expect.stringContaining("would never match")]);
  }
});

test("matchesFilter() finds a host in any spelling, and a stored host that is invalid", () => {
  const finds = (stored: string, host: string) => matchesFilter(from(stored), { host });
  expect([finds("0:0:0:0:0:0:0:1", "::1"), finds("10.0.0.1/32", "10.0.0.1"), finds("localhost", "localhost")]).not.toContain(false);
  expect([finds("10.0.0.0/8", "10.0.0.0"), finds("10.0.0.0", "10.0.0.0/8"), finds("*", "::1"), finds("a", "b")]).not.toContain(true);
});
