/** Applies faults to the requests that clients send to one node. Keeps the order of the requests and responses of each connection. */
import type { AnyHandler } from "../handler.ts";
import type { FaultSet, RequestFault } from "./fault_set.ts";
import { failSelected, type Incoming, selects, type Subject, subjectsOf } from "./subjects.ts";
import type { FaultOptions } from "./types.ts";

/** A request that has not started. */
export interface Interceptable extends Incoming {
  /** Identifies the connection. */
  readonly origin: object;
  /**
   * Starts the request. Must be called exactly once.
   * @param onResponse if set, it is called instead of sending the response.
   */
  start(handle?: AnyHandler["handle"], onResponse?: () => void): void;
}

/** Number of topics, partitions or groups in the description of a request. */
const DESCRIBED_MAX = 3;

export class FaultInjector {
  readonly #faults: FaultSet;
  /** For each connection with a request that waits, the function that ends the wait. Such a connection starts no other request. */
  readonly #held = new Map<object, () => void>();
  /** Connections that have lost a response. A later response would look like the lost one, so their requests are ignored. */
  readonly #silent = new WeakSet<object>();
  #isStopped = false;

  constructor(faults: FaultSet) {
    this.#faults = faults;
  }

  get hasFaults(): boolean {
    return this.#faults.all.size > 0 && !this.#isStopped;
  }

  isHeld(origin: object): boolean {
    return this.#held.size > 0 && this.#held.has(origin);
  }

  isSilent(origin: object): boolean {
    return this.#silent.has(origin);
  }

  /** Starts a request, with the oldest fault that selects it. */
  intercept(incoming: Interceptable): void {
    const subjects = subjectsOf(incoming);
    const active = [...this.#faults.all.values()].filter(({ remaining }) => remaining > 0);
    const matching = active.filter(({ options }) => matches(options, incoming, subjects));
    for (const fault of active) if (!matching.includes(fault)) fault.countOther(describe(incoming, subjects));
    this.#applyFirst(matching, incoming);
  }

  /** Ends all waits, so that the node can stop. */
  stop(): void {
    this.#isStopped = true;
    for (const end of [...this.#held.values()]) end();
  }

  #applyFirst([fault, ...others]: readonly RequestFault[], incoming: Interceptable): void {
    if (fault === undefined || this.#isStopped) return incoming.start();
    const proceed = (isClaimed: boolean) => isClaimed ? this.#delay(fault, incoming) : this.#applyFirst(others, incoming);
    const claim = fault.claim();
    if (typeof claim === "boolean") return proceed(claim);
    let isClaimed = false;
    const end = this.#hold(incoming, () => proceed(isClaimed));
    void claim.then((result) => {
      isClaimed = result;
      end();
    });
  }

  #delay(fault: RequestFault, incoming: Interceptable): void {
    const { delayMs, error, dropResponse, close } = fault.options;
    const { handler, context: { apiVersion, clientId, services: { io, nodeId } } } = incoming;
    const report = () => fault.report({ api: handler.api.name, apiVersion, clientId, node: nodeId });
    if (delayMs === undefined) return this.#act(fault.options, incoming, report);
    const isOnlyDelay = error === undefined && close === undefined && !dropResponse;
    const end = this.#hold(incoming, () => {
      timer.cancel();
      removal.cancel();
      if (isOnlyDelay || fault.isRemoved) incoming.start();
      else this.#act(fault.options, incoming, report);
    });
    const timer = io.timers.after(delayMs, end);
    // The timers of the node decide when it continues, because it may be paused.
    const removal = fault.onChange(() => fault.isRemoved && io.timers.soon(end));
    if (isOnlyDelay) report();
  }

  #act(options: FaultOptions, incoming: Interceptable, report: () => void): void {
    const { error, close } = options;
    if (error !== undefined) {
      incoming.start((request, context) => failSelected({ handler: incoming.handler, request, context }, options, error));
      return report();
    }
    this.#silent.add(incoming.origin);
    incoming.start(close === "before" ? () => null : undefined, () => {
      if (close !== undefined) incoming.context.closeConnection("a test has injected this fault");
      report();
    });
  }

  /** Holds a connection. Returns a function that releases it and calls `next`. Further calls of that function do nothing. */
  #hold({ origin }: Interceptable, next: () => void): () => void {
    const end = () => {
      if (this.#held.get(origin) !== end) return;
      this.#held.delete(origin);
      next();
    };
    this.#held.set(origin, end);
    return end;
  }
}

function matches(options: FaultOptions, { handler, request, context }: Incoming, subjects: readonly Subject[]): boolean {
  const { api = handler.api.name, clientId = context.clientId, node = context.services.nodeId } = options;
  if (api !== handler.api.name || clientId !== context.clientId || node !== context.services.nodeId) return false;
  if (options.dropResponse && handler.expectsNoReply?.(request)) return false;
  // An error needs an item, because the response has no other place for it.
  return (subjects.length > 0 || options.error !== undefined ? subjects : [{}]).some((subject) => selects(options, subject));
}

/** Returns, for example, `Produce for orders-0 from "shop" at node 1`. */
function describe({ handler, context }: Incoming, subjects: readonly Subject[]): string {
  const names = subjects.slice(0, DESCRIBED_MAX).flatMap(({ topic, partition, groupId }) => [
    ...groupId === undefined ? [] : [`group "${groupId}"`],
    ...topic === undefined ? [] : [partition === undefined ? topic : `${topic}-${partition}`],
  ]);
  const about = names.length === 0 ? "" : ` for ${[...new Set(names)].join(", ")}${subjects.length > DESCRIBED_MAX ? ", …" : ""}`;
  return `${handler.api.name}${about} from ${JSON.stringify(context.clientId)} at node ${context.services.nodeId}`;
}
