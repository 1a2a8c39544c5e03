import { describe, expect, test } from "bun:test";
import { errorCode, errorName, KAFKA_ERRORS, kafkaError, type KafkaErrorName } from "../../../lib/protocol/mod.ts";
import { goldenErrors } from "../../support/protocol/golden_bytes.ts";

describe("KAFKA_ERRORS", () => {
  test("has the same names, codes and retriable flags as Kafka 4.4.0, in the same order", () => {
    expect(KAFKA_ERRORS.map(({ name, code, retriable }) => ({ name, code, retriable }))).toEqual(
      goldenErrors() as { name: KafkaErrorName; code: number; retriable: boolean }[],
    );
  });

  test("errorName() returns the name that errorCode() was called with", () => {
    for (const { name, code } of KAFKA_ERRORS) {
      expect(errorCode(name)).toBe(code);
      expect(errorName(code)).toBe(name);
      expect(kafkaError(name).code).toBe(code);
    }
  });

  test("errorName() returns UNKNOWN_SERVER_ERROR for an unknown code", () => {
    for (const code of [-2, 137, 32767, -32768]) expect(errorName(code)).toBe("UNKNOWN_SERVER_ERROR");
  });
});
