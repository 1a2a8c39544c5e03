import { describe, expect, test } from "bun:test";
import { AdvertisedCheck } from "../../../lib/broker/mod.ts";
import type { Properties } from "../../../lib/telemetry/mod.ts";

function checked(gateways: readonly string[] = []) {
  let now = 0;
  const lines: Properties[] = [];
  const check = new AdvertisedCheck({ mono: () => now, wall: () => 0 }, gateways, (_, properties) => lines.push(properties));
  return {
    lines,
    pass: (ms: number) => now += ms,
    check: (advertised: string, peer: string, listener = "PLAINTEXT") =>
      check.check(listener, { host: advertised, port: 9092 }, { host: peer, port: 50_000 }),
  };
}

describe("AdvertisedCheck", () => {
  test("warns about a loopback address for a client on another machine, and says how to fix it", () => {
    const { check, lines } = checked();
    check("localhost", "192.168.1.7");
    expect(lines).toEqual([{
      listener: "PLAINTEXT",
      advertised: "localhost:9092",
      peer: "192.168.1.7",
      advice:
        'Set "advertised.listeners" (--advertise PLAINTEXT://HOST:PORT) or "advertised.host.name" to an address that clients can reach',
    }]);
  });
  const fine: readonly (readonly [what: string, advertised: string, peer: string])[] = [
    ["a client on this machine", "127.0.0.1", "127.0.0.1"],
    ["one over IPv6", "localhost", "::1"],
    ["one whose IPv4 address is written as IPv6", "localhost", "::ffff:127.0.0.1"],
    ["an address that can be right", "kafka.example", "192.168.1.7"],
    ["the machine around a container", "localhost", "172.17.0.1"],
    ["that machine, written as IPv6", "localhost", "::ffff:172.17.0.1"],
  ];
  for (const [what, advertised, peer] of fine) {
    test(`does not warn about ${what}`, () => {
      const { check, lines } = checked(["172.17.0.1"]);
      check(advertised, peer);
      expect(lines).toEqual([]);
    });
  }
  test("warns once per listener and hour, and then counts the affected clients", () => {
    const { check, lines, pass } = checked();
    for (let client = 1; client <= 250; client++) check("localhost", `10.0.0.${client}`);
    check("localhost", "10.0.0.1", "OTHER");
    expect(lines.map(({ listener }) => listener)).toEqual(["PLAINTEXT", "OTHER"]);
    pass(3_600_000);
    check("localhost", "10.0.0.9");
    expect(lines[2]).toMatchObject({ peer: "10.0.0.9", suppressed: 249 });
  });
});
