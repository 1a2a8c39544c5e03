/**
 * The simulated network: machines, TCP connections between them, HTTP requests, and network faults. As with real TCP, bytes arrive in
 * order, and only a broken connection loses data.
 */
import {
  type Address,
  type Deadline,
  DeadlineExceeded,
  type Deadlines,
  IoFailed,
  type Listener,
  type Net,
  type Socket,
  type SocketHandler,
} from "../../io/mod.ts";
import type { NetFault } from "../plan.ts";
import type { EndKind, Owner, World } from "../world.ts";
import { End } from "./end.ts";
import { Host, type OpenPort } from "./host.ts";
import { Link } from "./link.ts";
import { FORGETTING_CUT_MS, NETWORK_DEFAULTS, type NetworkOptions, SYN_RETRY_MS } from "./options.ts";
import { Stream } from "./stream.ts";
import type { SimNet } from "./types.ts";

/** Number of connection attempts before the operating system gives up. */
const SYN_TRIES = 7;
/** Share of connections that break during a long network cut (over `FORGETTING_CUT_MS`), as if a firewall had forgotten them. */
const FORGOTTEN_FRACTION = 0.1;
/** The largest packet that passes during the fault `dropLarge`. */
const SMALL_PACKET_BYTES_MAX = 1_400;
/** Addresses with which a machine connects to itself. */
const ITSELF: ReadonlySet<string> = new Set(["0.0.0.0", "127.0.0.1", "localhost", "::", "::1", ""]);

interface Connection {
  readonly ends: readonly [End, End];
  readonly streams: readonly [Stream, Stream];
}

/** An HTTP request that is waiting for its response. `fail` is called if the connection breaks first. */
interface HttpExchange {
  readonly hosts: readonly [string, string];
  fail(code: string): void;
}

/** A process that uses the network, with its machine. */
interface Caller {
  readonly owner: Owner;
  readonly host: Host;
}

export class Network implements SimNet {
  readonly #world: World;
  /** Options of the network. All links and streams share this object, so a change affects all of them. */
  readonly #options: NetworkOptions & { lossShare: number };
  readonly #hosts = new Map<string, Host>();
  readonly #links = new Map<string, Link>();
  readonly #connections = new Set<Connection>();
  /** HTTP requests that have no response yet. */
  readonly #httpRequests = new Set<HttpExchange>();

  /** For each load balancer, the function that chooses the machine for a new connection. */
  readonly #balancers = new Map<string, (client: string) => string>();

  readonly #hostOfProcess = new Map<Owner, Host>();
  #nextId = 1;
  #heals = 0;

  constructor(world: World, options: Partial<NetworkOptions> = {}) {
    this.#world = world;
    this.#options = { ...NETWORK_DEFAULTS, ...options };
  }

  /** Number of connections with at least one open end. */
  get open(): number {
    return this.#connections.size;
  }

  /** Makes `name` the address of a TCP load balancer. Each new connection goes directly to the machine that `choose` returns. */
  addLoadBalancer(name: string, choose: (client: string) => string): void {
    this.#balancers.set(name, choose);
  }

  attach(owner: Owner, name: string, deadlines: Deadlines): Net {
    const host = this.#host(name);
    const caller: Caller = { owner, host };
    host.powerUp();
    this.#hostOfProcess.set(owner, host);
    return {
      listen: async (address, accept, _deadline, tls) =>
        tls ? refuseTls(address) : this.#listen(caller, address, { owner, accept, serve: null, backlog: 0 }),
      listenHttp: async (address, serve, _deadline, tls) =>
        tls ? refuseTls(address) : this.#listen(caller, address, { owner, accept: null, serve, backlog: 0 }),
      fetch: ({ url }) => Promise.reject(new IoFailed("fetch", url, "ENETUNREACH")),
      dial: (address, open, deadline, tls) => tls ? refuseTls(address) : this.#dial(caller, address, open, deadline, deadlines),
    };
  }

  detach(owner: Owner, kind: EndKind): void {
    const host = this.#hostOfProcess.get(owner);
    this.#hostOfProcess.delete(owner);
    host?.release(owner);
    if (kind === "power") host?.powerDown();
    for (const { ends: [a, b] } of [...this.#connections]) {
      for (const [end, peer] of [[a, b], [b, a]] as const) {
        if (end.owner !== owner) continue;
        if (kind === "process") end.onKilled();
        else {
          end.onPowerLoss();
          peer.keepAlive();
        }
      }
    }
  }

  apply(fault: NetFault): void {
    this.#world.coveragePoint(`sim.net.${fault.kind}`);
    if (fault.kind === "reset") {
      const name = `node${fault.node}`;
      this.#reset(({ hosts }) => hosts.includes(name));
    } else if (fault.kind === "halfOpen") this.#dropConnections(fault.from, fault.to);
    else if (fault.kind === "dropLarge") this.#link(fault.from, fault.to).cut(fault.forMs, SMALL_PACKET_BYTES_MAX);
    else if (fault.kind === "throttle") this.#link(fault.from, fault.to).throttle(fault.bytesPerMs, fault.forMs);
    else if (fault.kind === "slowLink") this.#link(fault.from, fault.to).slowDown(fault.delayMs, fault.forMs);
    else this.#cutLink(fault.from, fault.to, fault.forMs);
  }

  /**
   * Ends all network cuts, delays and bandwidth limits, and lowers packet loss to its default.
   * @param host if given, heals only the links of this machine and leaves packet loss unchanged.
   */
  heal(host?: string): void {
    if (host !== undefined) {
      for (const link of this.#links.values()) if (link.name.split(">").includes(host)) link.heal();
      return;
    }
    this.#heals++;
    this.#options.lossShare = Math.min(this.#options.lossShare, NETWORK_DEFAULTS.lossShare);
    for (const link of this.#links.values()) link.heal();
  }

  /**
   * Sends an HTTP request to a port that a process has opened with `listenHttp`. If the request is aborted before its connection is open,
   * it is never sent.
   * @throws {IoFailed} if the connection fails or breaks.
   */
  http(from: { readonly owner: Owner; readonly host: string }, to: Address, request: Request): Promise<Response> {
    const caller: Caller = { owner: from.owner, host: this.#host(from.host) };
    const there = this.#link(from.host, to.host);
    const back = this.#link(to.host, from.host);
    return new Promise((resolve, reject) => {
      const fail = (code: string): void => {
        if (this.#httpRequests.delete(exchange)) {
          this.#world.after(0, "http.failed", caller.owner, () => reject(new IoFailed("ask", textOf(to), code)));
        }
      };
      const exchange: HttpExchange = { hosts: [from.host, to.host], fail };
      this.#httpRequests.add(exchange);
      const answer = (response: Response): void =>
        this.#send(back, caller.owner, () => {
          if (this.#httpRequests.delete(exchange)) resolve(response);
        });
      this.#handshake(caller, to, () => !this.#httpRequests.has(exchange), (open, refused = "ECONNREFUSED") => {
        if (request.signal.aborted) return fail("ECONNABORTED");
        const serve = open?.serve ?? null;
        if (open === null || serve === null) return this.#send(back, caller.owner, () => fail(refused));
        const remote = { host: from.host, port: caller.host.ephemeralPort() };
        // The client sends the request only after the server's answer to the TCP handshake has arrived.
        this.#send(there, open.owner, () => {
          Promise.resolve(serve(request, remote)).then(answer, () => fail("ECONNRESET"));
        }, back.delayMs(back.draws));
        this.#onProcessEnd(open.owner, caller.owner, () => !this.#httpRequests.has(exchange), () => fail("ECONNRESET"));
      });
    });
  }

  #listen(caller: Caller, { host, port }: Address, open: OpenPort): Listener {
    if (!ITSELF.has(host) && host !== caller.host.name) throw new IoFailed("listen on", `${host}:${port}`, "EADDRNOTAVAIL");
    const { ports } = caller.host;
    const taken = port === 0 ? caller.host.ephemeralPort() : port;
    if (ports.has(taken)) throw new IoFailed("listen on", `${host}:${port}`, "EADDRINUSE");
    ports.set(taken, open);
    return {
      address: { host, port: taken },
      close: () => {
        if (ports.get(taken) === open) ports.delete(taken);
      },
    };
  }

  #dial(
    caller: Caller,
    address: Address,
    open: (socket: Socket) => SocketHandler,
    deadline: Deadline,
    deadlines: Deadlines,
  ): Promise<Socket> {
    let givenUp = false;
    const host = ITSELF.has(address.host) ? caller.host.name : this.#balancers.get(address.host)?.(caller.host.name) ?? address.host;
    const to = { host, port: address.port };
    const dialing = new Promise<Socket>((resolve, reject) => {
      const back = this.#link(host, caller.host.name);
      this.#handshake(caller, to, () => givenUp, (port, refused = "ECONNREFUSED") => {
        if (port === null || port.accept === null) {
          return this.#send(back, caller.owner, () => reject(new IoFailed("connect to", textOf(address), refused)));
        }
        const end = this.#connect(caller, to, port);
        this.#send(back, caller.owner, () => {
          if (givenUp) return end.destroy();
          end.open(open);
          resolve(end);
        });
      });
    });
    return deadlines.guard(deadline, textOf(address), dialing).catch((error) => {
      givenUp = error instanceof DeadlineExceeded;
      throw error;
    });
  }

  /**
   * Simulates the TCP handshake: resends the SYN until the other machine answers or the attempts run out.
   * @param answered called with the open port, or with null if the port is closed. After a timeout, called with null and `ETIMEDOUT`.
   */
  #handshake(
    { owner, host }: Caller,
    to: Address,
    isGivenUp: () => boolean,
    answered: (open: OpenPort | null, refused?: string) => void,
    tries = 1,
  ): void {
    const link = this.#link(host.name, to.host);
    const back = this.#link(to.host, host.name);
    this.#world.after(link.delayMs(link.draws), "net.knock", null, () => {
      if (!owner.alive || isGivenUp()) return;
      const target = this.#host(to.host);
      const port = target.ports.get(to.port) ?? null;
      const isSilent = link.isCut || back.isCut || !target.hasPower || (port !== null && port.backlog >= this.#options.backlog);
      if (!isSilent) return answered(port);
      if (tries >= SYN_TRIES) return answered(null, "ETIMEDOUT");
      this.#world.after(
        SYN_RETRY_MS * 2 ** (tries - 1),
        "net.again",
        null,
        () => this.#handshake({ owner, host }, to, isGivenUp, answered, tries + 1),
      );
    });
  }

  /** Creates a connection and lets the server accept it. Returns the client's end. */
  #connect({ owner, host }: Caller, to: Address, port: OpenPort): End {
    const world = this.#world;
    const link = this.#link(host.name, to.host);
    const back = this.#link(to.host, host.name);
    const local = { host: host.name, port: host.ephemeralPort() };
    const onClosed = () => {
      if (!near.isClosed || !far.isClosed) return;
      this.#connections.delete(connection);
      for (const stream of connection.streams) stream.drop();
    };
    const near = new End(world, this.#nextId++, owner, local, to, link.draws, onClosed);
    const far = new End(world, this.#nextId++, port.owner, to, local, back.draws, onClosed);
    const there = new Stream(world, link, back, this.#host(to.host), this.#options, near, far);
    const here = new Stream(world, back, link, host, this.#options, far, near);
    near.connect(here, there);
    far.connect(there, here);
    const connection: Connection = { ends: [near, far], streams: [there, here] };
    this.#connections.add(connection);
    port.backlog++;
    world.after(0, "net.accept", port.owner, () => {
      port.backlog--;
      if (this.#host(to.host).ports.get(to.port) === port) far.open(port.accept!);
      else far.destroy();
    });
    return near;
  }

  #reset(isAffected: (connection: { readonly hosts: readonly [string, string] }) => boolean): void {
    const draws = this.#world.draws("net/reset");
    for (const connection of [...this.#connections]) {
      if (!isAffected({ hosts: hostsOf(connection) })) continue;
      for (const stream of connection.streams) stream.truncate();
      for (const end of connection.ends) {
        this.#world.after(draws.between(0, 5), "net.reset", end.owner, () => end.onReset("ECONNRESET"));
      }
    }
    for (const exchange of [...this.#httpRequests]) if (isAffected(exchange)) exchange.fail("ECONNRESET");
  }

  #dropConnections(from: string, to: string): void {
    const draws = this.#world.draws("net/halfOpen");
    for (const { ends: [a, b], streams } of [...this.#connections]) {
      const dropped = a.host === from && b.host === to ? a : b.host === from && a.host === to ? b : null;
      if (dropped === null) continue;
      const other = dropped === a ? b : a;
      other.keepAlive();
      if (draws.chance(0.5)) this.#world.after(0, "net.forgotten", dropped.owner, () => dropped.onConnectionDropped());
      else {
        // A firewall or router between the machines has dropped the connection. Both ends still consider it open, but no data arrives.
        dropped.keepAlive();
        for (const stream of streams) stream.blackhole();
      }
    }
    for (const { hosts, fail } of [...this.#httpRequests]) if (hosts.includes(from) && hosts.includes(to)) fail("ETIMEDOUT");
  }

  #cutLink(from: string, to: string, forMs: number): void {
    this.#link(from, to).cut(forMs);
    if (forMs < FORGETTING_CUT_MS) return;
    const heals = this.#heals;
    this.#world.after(forMs, "net.mended", null, () => {
      if (heals !== this.#heals) return;
      const draws = this.#world.draws("net/forgotten");
      const isBetween = (a: string, b: string): boolean => (a === from && b === to) || (a === to && b === from);
      this.#reset(({ hosts: [a, b] }) => isBetween(a, b) && draws.chance(FORGOTTEN_FRACTION));
    });
  }

  /** Sends one packet to the process `owner`, and calls `arrive` when it arrives. During a network cut, the packet waits. */
  #send(link: Link, owner: Owner, arrive: () => void, afterMs = 0): void {
    this.#world.after(afterMs + link.delayMs(link.draws), "net.packet", owner, () => {
      if (!link.isCut) return arrive();
      link.stall({ retry: (ms) => this.#send(link, owner, arrive, ms), speedUp() {} });
    });
  }

  /** Polls until the process `watched` has ended, then calls `gone`. Stops without calling `gone` once `isDone` returns true. */
  #onProcessEnd(watched: Owner, owner: Owner, isDone: () => boolean, gone: () => void): void {
    this.#world.after(100, "net.watch", owner, () => {
      if (isDone()) return;
      if (watched.alive) this.#onProcessEnd(watched, owner, isDone, gone);
      else gone();
    });
  }

  #host(name: string): Host {
    let host = this.#hosts.get(name);
    if (host === undefined) this.#hosts.set(name, host = new Host(name));
    return host;
  }

  #link(from: string, to: string): Link {
    const name = `${from}>${to}`;
    let link = this.#links.get(name);
    if (link === undefined) this.#links.set(name, link = new Link(this.#world, from, to, this.#options));
    return link;
  }
}

const hostsOf = ({ ends: [a, b] }: Connection): readonly [string, string] => [a.host, b.host];
const textOf = ({ host, port }: Address): string => `${host}:${port}`;

function refuseTls({ host, port }: Address): Promise<never> {
  return Promise.reject(new IoFailed("use TLS at", `${host}:${port}`, "ETLS", { reason: "the simulated network has no TLS" }));
}
