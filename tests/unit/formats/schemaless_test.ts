/** Tests the decoders for keys and values without a schema. */
import { expect, test } from "bun:test";
import { InvalidPayload, loadDecoder, type RecordDecoder } from "../../../lib/formats/mod.ts";

const decode = async (name: RecordDecoder, hex: string) => (await loadDecoder(name))(Uint8Array.fromHex(hex));
const UUID = "00000000-0000-0000-0000-000000000001";
const SCALARS = '[18446744073709551615,-9223372036854775808,"NaN",0.1,"/wA=",null,true,"é"]';
const KEYS = '{"2":1,"1":2,"null":3,"[1,\\"a\\"]":4}';
const TIME = '"2026-01-31T12:00:00.123456Z"';

test.each<[RecordDecoder, string, string]>([
  ["int16", "fffe", "-2"],
  ["int32", "80000000", "-2147483648"],
  ["int64", "0020000000000001", "9007199254740993"],
  ["float", "3dcccccd", "0.1"],
  ["double", "fff0000000000000", '"-Infinity"'],
  ["uuid", UUID.replaceAll("-", ""), `"${UUID}"`],
  ["uuid", Buffer.from(UUID).toHex(), `"${UUID}"`],
  ["cbor", "837f61616162ff5f41ff4100ff9ff7ff", '["ab","/wA=",[null]]'],
  // Written by Python's msgpack and cbor2.
  ["msgpack", "98cfffffffffffffffffd38000000000000000cb7ff8000000000000cb3fb999999999999ac402ff00c0c3a2c3a9", SCALARS],
  ["cbor", "881bffffffffffffffff3b7ffffffffffffffff97e00fb3fb999999999999a42ff00f6f562c3a9", SCALARS],
  ["msgpack", "8402010102c0039201a16104", KEYS],
  ["cbor", "a402010102f6038201616104", KEYS],
  [
    "msgpack",
    "93c70cff00000001ffffffffffffffffd7ff1d6f2800697deec0d40561",
    `["1969-12-31T23:59:59.000000001Z",${TIME},{"extension":5,"data":"YQ=="}]`,
  ],
  [
    "cbor",
    "86c1fb41da5f7bb007e6b4c3493fffffffffffffffffc482223831d8255000000000000000000000000000000001d901028101d8636161",
    `[${TIME},-1180591620717411303424,-0.050,"${UUID}",[1],{"tag":99,"value":"a"}]`,
  ],
  // Written by Jackson.
  ["cbor", "bf6269641b7fffffffffffffff6166fa3dcccccd6164c482211907c661736161ff", '{"id":9223372036854775807,"f":0.1,"d":19.90,"s":"a"}'],
])("the decoder %s reads case %#, but not with a byte more or less", async (name, hex, json) => {
  expect(await decode(name, hex)).toBe(json);
  for (const other of [`${hex}00`, hex.slice(0, -2), ""]) await expect(decode(name, other)).rejects.toThrow(InvalidPayload);
});

test.each<[RecordDecoder, string, string]>([
  ["msgpack", "longer than the data", "dc0fff".repeat(2_000)],
  ["msgpack", "200 levels", `${"91".repeat(20_000)}00`],
  ["msgpack", "100000 values", `dd00040000${"00".repeat(0x40000)}`],
  ["msgpack", "large key", "81".repeat(50) + "00".repeat(51)],
  ["cbor", "not CBOR", "9affffffff"],
  ["cbor", "200 levels", "c6".repeat(20_000)],
  ["cbor", "100000 values", `7f${"60".repeat(0x40000)}ff`],
  ["cbor", "large key", "a1".repeat(50) + "00".repeat(51)],
])("the decoder %s refuses hostile input: %s", (name, problem, hex) => expect(decode(name, hex)).rejects.toThrow(problem));
