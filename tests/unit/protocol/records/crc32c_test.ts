import { expect, test } from "bun:test";
import fc from "fast-check";
import { crc32c, slowChecksums } from "../../../../lib/protocol/mod.ts";

const bytes = (text: string) => new TextEncoder().encode(text);

test("crc32c() returns the check values of RFC 3720 and of the CRC catalogue", () => {
  expect(crc32c(bytes("123456789"))).toBe(0xe3069283);
  expect(crc32c(new Uint8Array(32))).toBe(0x8a9136aa);
  expect(crc32c(new Uint8Array(32).fill(0xff))).toBe(0x62a8ab43);
  expect(crc32c(new Uint8Array(0))).toBe(0);
});

test("crc32c() returns the same checksum with the lookup table and the native module, in one step and in several", () => {
  // The native module is used only after the first 32 KiB.
  crc32c(new Uint8Array(32 * 1024));
  fc.assert(fc.property(fc.uint8Array({ maxLength: 3000, size: "max" }), fc.nat(1000), fc.nat(3000), (all, a, b) => {
    const [from, to] = [Math.min(a, b, all.length), Math.min(Math.max(a, b), all.length)];
    // Parts this short use the lookup table, not the native module.
    let byTable = 0;
    for (let at = from; at < to; at += 50) byTable = crc32c(all, at, Math.min(at + 50, to), byTable);
    expect(crc32c(all, from, to)).toBe(byTable);
  }));
});

test("the native checksum module can be loaded on this machine", () => {
  expect(slowChecksums()).toBeNull();
});
