/** Stands in for `bun:test` when a test file runs in Node.js or Deno: Node's test runner, and `expect` of Deno's standard library. */
import "../../../../lib/io/real/polyfills.ts";
import "../../../support/property_seed.ts";
import { expect as stdExpect } from "deno-std/expect/mod.js";
import * as runner from "node:test";

type Body = () => unknown;
type Options = number | { readonly timeout?: number };

let timeoutMs = 60_000;
export const setDefaultTimeout = (ms: number): void => void (timeoutMs = ms);

const optionsOf = (options: Options | undefined) => ({ timeout: typeof options === "number" ? options : options?.timeout ?? timeoutMs });

function run(name: string, body: Body, options?: Options): void {
  void runner.test(name, optionsOf(options), async () => {
    // Node.js ends a test file when only timers without a reference are pending. Bun waits for the test.
    const hold = setInterval(() => {}, 2 ** 30);
    try {
      await body();
    } finally {
      clearInterval(hold);
    }
  });
}

/** Replaces `%s`, `%p` and so on by the arguments of a row, as Bun does. */
const named = (name: string, row: readonly unknown[]): string => {
  const left = [...row];
  return name.replace(/%[spdifjo]/g, () => String(left.shift()));
};

export const test = Object.assign(run, {
  concurrent: run,
  each: (rows: readonly unknown[]) => (name: string, body: (...row: never[]) => unknown, options?: Options): void => {
    for (const row of rows) {
      const values = Array.isArray(row) ? row : [row];
      run(named(name, values), () => body(...values as never[]), options);
    }
  },
});
export const describe = (name: string, body: Body): void => void runner.describe(name, () => void body());
export const beforeAll = (body: Body): void => runner.before(async () => void await body());
export const afterAll = (body: Body): void => runner.after(async () => void await body());
export const beforeEach = (body: Body): void => runner.beforeEach(async () => void await body());
export const afterEach = (body: Body): void => runner.afterEach(async () => void await body());

/** Matchers that Bun has and Deno's `expect` lacks. */
interface Context {
  readonly value: unknown;
}
const matchers = {
  toStartWith: ({ value }: Context, part: string) => result(String(value).startsWith(part), `${value} should start with ${part}`),
  toEndWith: ({ value }: Context, part: string) => result(String(value).endsWith(part), `${value} should end with ${part}`),
  toBeArray: ({ value }: Context) => result(Array.isArray(value), `${value} should be an array`),
};
const result = (pass: boolean, message: string) => ({ pass, message: () => message });
stdExpect.extend(matchers as unknown as Parameters<typeof stdExpect.extend>[0]);
export const expect = stdExpect;
