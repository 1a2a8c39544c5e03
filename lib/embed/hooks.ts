/** Ties a broker or a cluster to the hooks of a test runner. Works with every runner, because the caller passes its hooks. */
import { input } from "../client/mod.ts";
import { Broker, type BrokerOptions } from "../embed.ts";
import { Cluster, type ClusterOptions } from "./cluster/cluster.ts";

/** `beforeAll` or `afterAll` of vitest, jest and `bun:test`, `before` or `after` of `node:test`, or their forms for each test. */
export type TestHook = (run: () => Promise<void>) => unknown;

/**
 * Starts a broker in the hook `before`, by default in memory, and closes it in `after`. The result works only between the two.
 * @example const broker = useBroker(beforeAll, afterAll, { topics: ["orders"] });
 */
export function useBroker(before: TestHook, after: TestHook, options: Partial<BrokerOptions> = {}): Broker {
  return useInTests("useBroker", before, after, () => Broker.start({ storage: "memory", ...objectOf("useBroker", options) }));
}

/** Like `useBroker`, for a cluster. */
export function useCluster(before: TestHook, after: TestHook, options?: ClusterOptions): Cluster {
  return useInTests("useCluster", before, after, () => Cluster.start(options));
}

function objectOf<Options>(name: string, options: Options): Options {
  if (input.tagOf(options) === "Object") return options;
  throw new TypeError(`Cannot call ${name}: the options must be an object, as in { topics: ["orders"] }`);
}

/** Registers the hooks. Returns an object that stands for the broker or cluster that is running. */
function useInTests<Running extends AsyncDisposable>(
  name: string,
  before: TestHook,
  after: TestHook,
  start: () => Promise<Running>,
): Running {
  if (typeof before !== "function" || typeof after !== "function") {
    throw new TypeError(`Cannot call ${name}: pass the hooks of the test runner first, as in ${name}(beforeAll, afterAll, options)`);
  }
  let starting: Promise<Running> | null = null;
  let running: Running | null = null;
  before(async () => void (running = await (starting = start())));
  after(async () => {
    // If `before` has timed out, the start is still in progress. If it has failed, the runner has reported the error.
    const [started] = await Promise.allSettled([starting]);
    starting = running = null;
    if (started.status === "fulfilled") await started.value?.[Symbol.asyncDispose]();
  });
  return new Proxy({} as Running, {
    get(_, key) {
      if (running === null) {
        // `await` and module loaders read these properties of any exported value.
        if (typeof key === "symbol" || key === "then") return undefined;
        throw new Error(`Cannot use "${key}" of ${name}() outside of a test: move the call into a test or a hook`);
      }
      const value: unknown = Reflect.get(running, key);
      return typeof value === "function" ? value.bind(running) : value;
    },
  });
}
