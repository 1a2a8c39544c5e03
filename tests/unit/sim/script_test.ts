import { describe, expect, test } from "bun:test";
import { formatScript, parseScript, type Plan } from "../../../lib/sim/mod.ts";
import { toySuite } from "../../support/sim/toy.ts";

const plan: Plan = {
  suite: "raft",
  seed: 7,
  horizonMs: 1500,
  nodes: 3,
  knobs: { b: 2, a: 0.5 },
  workloads: [{ kind: "propose", clients: 1, operations: 3, knobs: {} }],
  faults: [
    { kind: "pause", node: 2, at: 10, forMs: 300 },
    { kind: "cut", to: "node2", from: "node1", at: 20, forMs: 5 },
    { kind: "wallJump", node: 1, at: 30, deltaMs: -60000 },
  ],
};

const TEXT = `{
  "why": "A vote was counted twice",
  "suite": "raft",
  "seed": 7,
  "horizonMs": 1500,
  "nodes": 3,
  "knobs": { "a": 0.5, "b": 2 },
  "workloads": [
    { "kind": "propose", "clients": 1, "operations": 3, "knobs": {} }
  ],
  "faults": [
    { "at": 10, "kind": "pause", "node": 2, "forMs": 300 },
    { "at": 20, "kind": "cut", "from": "node1", "to": "node2", "forMs": 5 },
    { "at": 30, "kind": "wallJump", "node": 1, "deltaMs": -60000 }
  ]
}
`;

test("formatScript() writes one fault a line, and parseScript() reads the same plan back", () => {
  expect(formatScript({ why: "A vote was counted twice\n  at raft.ts", plan })).toBe(TEXT);
  expect(parseScript(TEXT)).toEqual({ why: "A vote was counted twice", plan });
  const suite = toySuite();
  for (let seed = 1; seed < 50; seed++) {
    const script = { why: "it does", plan: suite.plan(seed) };
    expect(parseScript(formatScript(script))).toEqual(script);
  }
});

describe("parseScript() names the invalid field:", () => {
  const damages: readonly (readonly [from: string | RegExp, to: string, message: string])[] = [
    [/,\n {2}"suite"/, '\n  "suite"', "it is not valid JSON"],
    [TEXT, "[]", "the file: must be an object"],
    ['"A vote was counted twice"', '" "', "why: must describe the violation"],
    ['"raft"', '"rafts"', "suite: must be one of raft, peers, metadata, storage, broker"],
    ['"seed": 7', '"seed": -7', "seed: must be at least 0"],
    ['"seed": 7', '"seed": 7.5', "seed: must be a whole number"],
    ['"seed": 7,', "", "seed: missing"],
    ['"seed": 7', '"sede": 7, "seed": 7', "sede: unknown field, must be one of why, suite"],
    ['"a": 0.5', '"a": "0.5"', "knobs.a: must be a number"],
    ['{ "a": 0.5, "b": 2 }', "[]", "knobs: must be an object with numbers as values"],
    ['"clients": 1', '"clients": null', "workloads[0].clients: must be a number"],
    ['"pause"', '"paws"', 'faults[0].kind: unknown fault "paws", must be one of kill, powerLoss'],
    ['"node": 2, "forMs"', '"node": 4, "forMs"', "faults[0].node: must be at most 3, the number of nodes"],
    [', "forMs": 5', "", "faults[1].forMs: missing"],
    [', "forMs": 5', ', "forMs": 5, "rate": 2', "faults[1].rate: unknown field, must be one of at, kind, from, to, forMs"],
    ['"from": "node1"', '"from": 1', "faults[1].from: must be a string"],
    ['"at": 20', '"at": -1', "faults[1].at: must be at least 0"],
    [/"faults": \[[^\]]*\]/, '"faults": {}', "faults: must be a list"],
  ];
  for (const [from, to, message] of damages) {
    test(message, () => {
      const damaged = TEXT.replace(from, to);
      expect(damaged).not.toBe(TEXT);
      expect(() => parseScript(damaged)).toThrow(message);
    });
  }
});
