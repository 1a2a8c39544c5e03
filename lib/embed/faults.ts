/** Faults for single requests, as a test sees them: `broker.faults` and `cluster.faults`. */
import {
  expectedHits,
  FAULT_DELAY_MS_MAX,
  type FaultHit,
  type FaultOptions,
  faultProblem,
  type FaultSet,
  missedText,
  RequestFault,
  TOO_MANY_FAULTS,
} from "../broker/mod.ts";
import { input } from "../client/mod.ts";
import { Closed, type Deadlines } from "../io/mod.ts";
import { ClusterNode } from "./cluster/node.ts";
import { WaitTimeoutError } from "./errors.ts";

interface OptionsWithNode extends Omit<FaultOptions, "node"> {
  /** Selects requests that clients send to this node, or to the node with this id. Default: all nodes. */
  readonly node?: ClusterNode | number;
}

export interface Faults {
  /**
   * Lets the next matching requests of clients fail. If several faults match a request, the oldest applies.
   * @throws {TypeError} if an option is invalid, or if no request could ever match.
   */
  add(options: OptionsWithNode): Fault;
  /** Returns the faults that have not been removed, oldest first. Includes those that are used up. */
  list(): readonly Fault[];
  /** Removes all faults. */
  clear(): void;
}

export interface FaultWaitOptions {
  /** Number of affected requests to wait for, since the fault was added. Default: the fault's `count`, or 1 for `"always"`. */
  readonly count?: number;
  /** Maximum wait in milliseconds. Default: 5,000. */
  readonly timeoutMs?: number;
}

/** With `using`, a fault is removed at the end of its block. */
export interface Fault extends Disposable {
  readonly options: FaultOptions;
  /** Number of requests that the fault has affected. */
  readonly hitCount: number;
  /** The first 100 of these requests. */
  readonly hits: readonly FaultHit[];
  /**
   * Waits until the fault has happened, and returns `hits`. A lost response counts when its request has taken effect. A delay without
   * another effect counts when it begins.
   * @throws {WaitTimeoutError} with the requests that have arrived instead.
   * @throws {Error} if the fault is removed or the broker closes first.
   */
  wait(options?: FaultWaitOptions): Promise<readonly FaultHit[]>;
  /** Ends the fault. Requests that it delays continue at once. */
  remove(): void;
}

const WAIT_MS = 5_000;

const name = <T>(value: unknown, at: string) => input.optional(input.nonEmptyText)(value, at) as T;
const OPTIONS = input.object<FaultOptions>({
  api: name,
  topic: name,
  partition: input.optional(input.integer(0)),
  groupId: name,
  clientId: input.optional(input.text),
  node: (value, at) => value instanceof ClusterNode ? value.id : input.optional(input.integer(0))(value, at),
  error: name,
  dropResponse: input.optional(input.boolean),
  close: input.optional(input.oneOf("before", "after")),
  delayMs: input.optional(input.integer(0, FAULT_DELAY_MS_MAX)),
  count: (value, at) => value === "always" || value === Infinity ? "always" : input.optional(input.integer(1))(value, at),
}, { group: 'use "groupId"', times: 'use "count"', drop: 'use "dropResponse"', errorcode: `use "error" with the error's name` });
const WAIT = input.object<FaultWaitOptions>({ count: input.optional(input.integer(0)), timeoutMs: input.optional(input.milliseconds) });

/** The faults of a broker or a cluster. */
export class EmbeddedFaults implements Faults {
  readonly #set: FaultSet;
  readonly #deadlines: Deadlines;
  readonly #nodes: readonly number[];
  readonly #handles = new WeakMap<RequestFault, Fault>();
  #added = 0;
  #isClosed = false;

  /** @param deadlines must keep running while nodes are paused. */
  constructor(set: FaultSet, deadlines: Deadlines, nodes: readonly number[]) {
    this.#set = set;
    this.#deadlines = deadlines;
    this.#nodes = nodes;
  }

  add(given: OptionsWithNode): Fault {
    if (this.#isClosed) throw new Closed("broker");
    const options = Object.freeze(input.check(given, OPTIONS, "", (why) => new TypeError(`Cannot add the fault: ${why}`)));
    const problem = faultProblem(options, this.#nodes);
    if (problem !== null) throw new TypeError(problem);
    const fault = new RequestFault(String(++this.#added), options);
    if (!this.#set.add(fault)) throw new RangeError(TOO_MANY_FAULTS);
    return this.#handleOf(fault);
  }

  list(): readonly Fault[] {
    return Array.from(this.#set.all.values(), (fault) => this.#handleOf(fault));
  }

  clear(): void {
    this.#set.clear();
  }

  /** Ends all faults and waits. */
  close(): void {
    this.#isClosed = true;
    this.clear();
  }

  #handleOf(fault: RequestFault): Fault {
    const remove = () => this.#set.remove(fault.id);
    const handle = this.#handles.get(fault) ?? {
      options: fault.options,
      get hitCount() {
        return fault.hitCount;
      },
      get hits() {
        return [...fault.hits];
      },
      wait: (options: FaultWaitOptions = {}) => this.#wait(fault, options),
      remove,
      [Symbol.dispose]: remove,
    };
    this.#handles.set(fault, handle);
    return handle;
  }

  async #wait(fault: RequestFault, given: FaultWaitOptions): Promise<readonly FaultHit[]> {
    const options = input.check(given, WAIT, "", (why) => new TypeError(`Cannot wait for the fault: ${why}`));
    const { count = expectedHits(fault.options), timeoutMs = WAIT_MS } = options;
    await fault.whenHit(count, this.#deadlines, timeoutMs);
    if (fault.hitCount >= count) return [...fault.hits];
    if (this.#isClosed) throw new Closed("broker");
    if (fault.isRemoved) throw new Error(`Cannot wait for the fault: it was removed after ${fault.hitCount} of ${count} requests`);
    throw new WaitTimeoutError(missedText(fault, count, timeoutMs, [...fault.others]));
  }
}
