/**
 * A simulated object store. A world has one for each URL, and it outlives all machines. Requests take virtual time. Without faults they
 * succeed. With faults they fail in all ways that `ObjectStore` allows.
 */
import { type Deadline, type Deadlines, IoFailed, type ObjectStore, type Resolver, RunningCalls } from "../../io/mod.ts";
import type { Draws } from "../random.ts";
import type { Owner, World } from "../world.ts";

export interface StoreBehavior {
  /** A request and its reply each take from 1 ms up to this time. */
  delayMsMax: number;
  /** Maximum number of objects in a page of a listing. */
  pageObjects: number;
  /** Share of the requests that get status 503, without an effect. */
  busyShare: number;
  /** Share of the requests whose reply is lost. The caller gets an error, waits until its deadline, or repeats the request. */
  lostShare: number;
  /** Share of the writes and deletions that fail for the caller, and take effect up to `lateMsMax` after they were sent. */
  lateShare: number;
  lateMsMax: number;
  /** Share of the reads that get a false 404 or wrong bytes, and of the objects that a listing leaves out. Each happens once for an object. */
  wrongShare: number;
  /** Share of the packs that the store acknowledges, but drops or fills with zeros. `mend` cannot bring them back. */
  forgetShare: number;
  /** The connection of a request without a reply is reset within this time. With Infinity, the caller waits until its deadline. */
  hangMsMax: number;
}

/** `silent`: requests get no reply. `down`: connections are refused. `denied`: all access is refused. `readOnly`: changes are refused. */
export type Outage = "silent" | "down" | "denied" | "readOnly";

export interface StoreRequest {
  readonly machine: Sender;
  readonly op: "put" | "create" | "get" | "list" | "delete";
  /** The key, the prefix of a listing, or the first key of a deletion. */
  readonly key: string;
}

/** A machine. Machines in different networks may have the same name. */
interface Sender {
  readonly name: string;
}

const NO_FAULTS = { busyShare: 0, lostShare: 0, lateShare: 0, wrongShare: 0, forgetShare: 0 };
const KEY = /^[\w.-]+(?:\/[\w.-]+)*$/;
const STORES = new WeakMap<World, Map<string, SimStore>>();

export const isChange = ({ op }: StoreRequest): boolean => op !== "get" && op !== "list";

export class SimStore {
  readonly url: string;
  /** The content by key. Tests may read and change it. */
  readonly objects = new Map<string, Uint8Array>();
  /** The objects that processes get instead, if they start now. */
  mounted: Map<string, Uint8Array> | null = null;
  readonly behavior: StoreBehavior = { delayMsMax: 20, pageObjects: 1_000, lateMsMax: 5_000, hangMsMax: Infinity, ...NO_FAULTS };
  /** All requests that were sent, in order. */
  readonly requests: StoreRequest[] = [];
  /** Rises with each new manifest and each deletion. */
  version = 0;
  /** The former content of the damaged objects. */
  readonly #originals = new Map<string, Uint8Array>();
  readonly #replaced = new Map<string, Uint8Array>();
  /** The operations and keys that have had a wrong reply. */
  readonly #wronged = new Set<string>();
  readonly #world: World;
  readonly #draws: Draws;
  #outages: { readonly kind: Outage; readonly until: number; readonly machine: string | null }[] = [];

  /** Returns the store with this URL. It is empty at first. */
  static of(world: World, url: string): SimStore {
    const stores = STORES.get(world) ?? new Map<string, SimStore>();
    const normal = url.replace(/\/+$/, "");
    if (!stores.has(normal)) STORES.set(world, stores.set(normal, new SimStore(world, normal)));
    return stores.get(normal)!;
  }

  private constructor(world: World, url: string) {
    this.#world = world;
    this.url = url;
    this.#draws = world.draws(`store/${url}`);
  }

  /** Starts an outage. @param machine the only machine that it affects, or null for all. */
  interrupt(kind: Outage, forMs: number, machine: string | null = null): void {
    this.#outages.push({ kind, until: this.#world.now + forMs, machine });
  }

  /** Flips a bit of an object, cuts off its end, or removes it. */
  damage(key: string, how: "flip" | "truncate" | "remove"): void {
    if (!this.#originals.has(key)) this.#originals.set(key, this.objects.get(key)!);
    const bytes = this.objects.get(key)!.slice();
    const at = this.#draws.below(bytes.length);
    if (how === "remove") return void this.objects.delete(key);
    bytes[at]! ^= 1 << this.#draws.below(8);
    this.objects.set(key, how === "flip" ? bytes : bytes.subarray(0, at));
  }

  /** Returns the objects as they would be without damage. */
  undamaged(): ReadonlyMap<string, Uint8Array> {
    return new Map([...this.objects, ...this.#originals]);
  }

  /** Returns the objects that were removed by damage, and whose keys a later write has used. The cluster may rely on either version. */
  get replaced(): ReadonlyMap<string, Uint8Array> {
    return this.#replaced;
  }

  /** Brings the damaged objects back, as an operator does from their older versions. */
  mend(): void {
    for (const [key, bytes] of this.#originals) this.objects.set(key, bytes);
    this.#originals.clear();
  }

  /** Ends all outages and failures. Damage stays, and late requests still arrive. */
  heal(): void {
    this.#outages = [];
    Object.assign(this.behavior, NO_FAULTS);
  }

  /** Returns the store as one process sees it. */
  open(machine: Sender, caller: Owner, deadlines: Deadlines): ObjectStore {
    const { url } = this;
    const objects = this.mounted ?? this.objects;
    const originals = objects === this.objects ? this.#originals : new Map<string, Uint8Array>();
    const calls = new RunningCalls(deadlines, url);
    const call = <T>(op: StoreRequest["op"], key: string, deadline: Deadline, effect: () => T): Promise<T> => {
      if (op !== "list" && !KEY.test(key)) this.#world.fail(`"${key}" is not a valid key of an object`);
      const request = { machine, op, key };
      return calls.run(
        deadline,
        () => new Promise<T>((resolve, reject) => caller.alive && this.#send(caller, request, effect, { resolve, reject })),
      );
    };
    // The bytes are copied when they arrive, so that a caller which changes them too early damages the object.
    const write = (key: string, bytes: Uint8Array) => {
      objects.set(key, new Uint8Array(bytes));
      originals.delete(key);
    };
    return {
      url,
      close: () => calls.close(),
      put: (key, bytes, deadline) =>
        call("put", key, deadline, () => this.#forgets(key) ? this.#writeWrong(key, bytes) : write(key, bytes)),
      create: (key, bytes, deadline) =>
        call("create", key, deadline, () => {
          if (objects.has(key)) return false;
          if (originals.has(key)) this.#replaced.set(key, originals.get(key)!);
          write(key, bytes);
          this.version++;
          return true;
        }),
      get: (key, deadline, range) =>
        call("get", key, deadline, () => {
          const bytes = objects.get(key)?.slice(range?.position, range && range.position + range.bytes) ?? null;
          return bytes !== null && this.#isWrong("get", key) ? this.#draws.pick([null, bytes.subarray(1), bytes.toReversed()]) : bytes;
        }),
      list: (prefix, after, deadline) =>
        call("list", prefix, deadline, () => {
          const page = pageOf(objects, prefix, after, this.behavior.pageObjects);
          return { ...page, objects: page.objects.filter(({ key }) => !this.#isWrong("list", key)) };
        }),
      delete: async (keys, deadline) => {
        // The keys of one call disappear independently of each other.
        await Promise.all(
          this.#split(keys).map((part) =>
            call("delete", part[0]!, deadline, () => {
              for (const key of part) for (const all of [objects, originals]) all.delete(key);
              this.version++;
            })
          ),
        );
      },
    };
  }

  #isWrong(op: "get" | "list", key: string): boolean {
    const { wrongShare } = this.behavior;
    const isWrong = wrongShare > 0 && !this.#wronged.has(`${op} ${key}`) && this.#draws.chance(wrongShare);
    if (isWrong) this.#wronged.add(`${op} ${key}`);
    return isWrong;
  }

  #forgets(key: string): boolean {
    return this.behavior.forgetShare > 0 && key.startsWith("packs/") && this.#draws.chance(this.behavior.forgetShare);
  }

  /** A repeated request leaves the result of the first one alone, because the caller may have checked that. */
  #writeWrong(key: string, { length }: Uint8Array): void {
    if (!this.objects.has(key) && this.#draws.chance(0.5)) this.objects.set(key, new Uint8Array(length));
  }

  #split(keys: readonly string[]): readonly (readonly string[])[] {
    const size = this.behavior.pageObjects;
    return Array.from({ length: Math.ceil(keys.length / size) }, (_, at) => keys.slice(at * size, (at + 1) * size));
  }

  #send<T>(caller: Owner, request: StoreRequest, effect: () => T, resolver: Resolver<T>): void {
    const [world, draws, behavior] = [this.#world, this.#draws, this.behavior];
    const delayMs = () => draws.skewed(1, behavior.delayMsMax);
    const reply = (send: () => void) => void world.after(delayMs(), "store.reply", caller, send);
    const fail = (code: string, reason: string) =>
      reply(() => resolver.reject(new IoFailed(request.op, `${this.url}/${request.key}`, code, { reason })));
    const reset = () => fail("ECONNRESET", "the connection was reset");
    const hang = () => behavior.hangMsMax < Infinity && world.after(draws.between(0, behavior.hangMsMax), "store.reset", caller, reset);
    const loseReply = () => draws.chance(0.8) ? reset() : hang();
    this.requests.push(request);
    const outage = this.#outageOf(request);
    if (outage === "silent") return void hang();
    if (outage === "down") return fail("ECONNREFUSED", "the store refuses connections");
    if (outage !== null) return fail("EACCES", "the store refuses access");
    if (draws.chance(behavior.busyShare)) return fail("EIO", "the store has answered with status 503");
    // A request that is on its way does not depend on its process any more.
    if (isChange(request) && draws.chance(behavior.lateShare)) {
      world.after(draws.between(0, behavior.lateMsMax), `store.late.${request.op}`, null, effect);
      return void loseReply();
    }
    world.after(delayMs(), `store.${request.op}`, null, () => {
      const result = effect();
      if (!draws.chance(behavior.lostShare)) reply(() => resolver.resolve(result));
      else if (draws.chance(0.5)) loseReply();
      else world.after(delayMs(), "store.retry", caller, () => this.#send(caller, request, effect, resolver));
    });
  }

  #outageOf(request: StoreRequest): Outage | null {
    this.#outages = this.#outages.filter(({ until }) => until > this.#world.now);
    const applies = (kind: Outage, machine: string | null) =>
      (machine === null || machine === request.machine.name) && (kind !== "readOnly" || isChange(request));
    return this.#outages.find(({ kind, machine }) => applies(kind, machine))?.kind ?? null;
  }
}

function pageOf(all: ReadonlyMap<string, Uint8Array>, prefix: string, after: string, countMax: number) {
  const keys = [...all.keys()].filter((key) => key.startsWith(prefix) && key > after).sort();
  const objects = keys.slice(0, countMax).map((key) => ({ key, bytes: all.get(key)!.length }));
  return { objects, hasMore: objects.length < keys.length };
}

/** Returns a store that can only be read, and answers at once. */
export function frozenStore(url: string, objects: ReadonlyMap<string, Uint8Array>): ObjectStore {
  const refuse = () => Promise.reject(new Error("This store can only be read"));
  return {
    ...{ url, put: refuse, create: refuse, delete: refuse, close() {} },
    get: (key, _, range) => Promise.resolve(objects.get(key)?.slice(range?.position, range && range.position + range.bytes) ?? null),
    list: (prefix, after) => Promise.resolve(pageOf(objects, prefix, after, Infinity)),
  };
}
