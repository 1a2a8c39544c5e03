import { describe, expect, test } from "bun:test";
import { type Io, type Socket, type SocketHandler } from "../../../lib/io/mod.ts";
import { createMemoryDisk } from "../../../lib/io/memory/mod.ts";
import { Draws, Machine, Network, type NetworkOptions, type SimDisk, World } from "../../../lib/sim/mod.ts";

const PORT = 9092;

/** A socket handler that sends bytes and records everything that arrives. */
class End implements SocketHandler {
  readonly received: number[] = [];
  readonly kept: Uint8Array[] = [];
  readonly closes: (string | null)[] = [];
  readonly #toSend: Uint8Array;
  /** Number of bytes that the socket accepted. */
  sent = 0;
  drains = 0;

  constructor(readonly socket: Socket, toSend: Uint8Array, readonly batch = 1000) {
    this.#toSend = toSend;
  }
  send(): void {
    while (this.sent < this.#toSend.length) {
      const bytes = this.#toSend.slice(this.sent, this.sent + this.batch);
      const taken = this.socket.write(bytes);
      bytes.fill(0xaa); // The socket must have copied the bytes.
      if (taken < 0) return;
      this.sent += taken;
      if (taken < bytes.length) return;
    }
  }
  onData(chunk: Uint8Array): void {
    expect(chunk.length).toBeGreaterThan(0);
    this.received.push(...chunk);
    this.kept.push(chunk);
  }
  onDrain(): void {
    this.drains++;
    this.send();
  }
  onClose(error: Error | null): void {
    this.closes.push(error === null ? null : (error as Error & { code: string }).code);
  }
  get accepted(): number[] {
    return [...this.#toSend.subarray(0, this.sent)];
  }
}

class TwoMachines {
  readonly world: World;
  readonly network: Network;
  readonly server: Machine;
  readonly client: Machine;
  serverIo: Io;
  clientIo: Io;
  readonly accepted: End[] = [];

  constructor(seed: number, options: Partial<NetworkOptions> = {}, readonly toClient: Uint8Array = new Uint8Array(0)) {
    this.world = new World(seed);
    this.network = new Network(this.world, options);
    this.server = new Machine(this.world, "node1", NO_DISK, this.network);
    this.client = new Machine(this.world, "client1", NO_DISK, this.network);
    this.serverIo = this.server.start();
    this.clientIo = this.client.start();
  }

  serve(): void {
    const { net, deadlines } = this.serverIo;
    void net.listen({ host: "node1", port: PORT }, (socket) => {
      const end = new End(socket, this.toClient);
      this.accepted.push(end);
      end.send();
      return end;
    }, deadlines.in("listen", 1000));
  }

  /** Starts to connect. The returned object gets the connection or the error code. */
  dial(toServer: Uint8Array = new Uint8Array(0), budgetMs = 5000): { end: End | null; failed: string | null } {
    const dialled: { end: End | null; failed: string | null } = { end: null, failed: null };
    const { net, deadlines } = this.clientIo;
    net.dial({ host: "node1", port: PORT }, (socket) => dialled.end = new End(socket, toServer), deadlines.in("connect", budgetMs))
      .then(
        () => dialled.end!.send(),
        (error) => dialled.failed = error.code ?? error.name,
      );
    return dialled;
  }

  /** Returns both ends of an open connection. */
  pair(toServer: Uint8Array = new Uint8Array(0)): { near: End; far: End } {
    this.serve();
    const dialled = this.dial(toServer);
    this.world.run(10_000, () => dialled.end !== null && this.accepted.length > 0);
    return { near: dialled.end!, far: this.accepted[0]! };
  }

  /** Runs the simulation for `ms` and expects no violation. */
  run(ms: number): void {
    this.world.run(this.world.now + ms);
    expect(this.world.violation).toBeNull();
  }
}

const NO_DISK: SimDisk = { mount: () => createMemoryDisk(0), end() {}, apply() {}, heal() {}, isDurable: () => false };
const QUIET = { lossShare: 0, shortWriteShare: 0, cutShare: 0, joinShare: 0 };
const bytes = (seed: number, length: number) => new Draws(seed, "bytes").bytes(length);
const startsWith = (all: readonly number[], part: readonly number[]) =>
  part.length <= all.length && part.every((byte, at) => byte === all[at]);

/** Sends data in both directions during random faults. @param mayLose also use faults that break the connection. */
function turmoil(seed: number, mayLose: boolean): TwoMachines & { near: End; far: End } {
  const draws = new Draws(seed, "turmoil");
  const options = {
    windowBytesMin: 64,
    windowBytesMax: 8192,
    shortWriteShare: draws.float() * 0.5,
    cutShare: draws.float(),
    lossShare: 0.02,
  };
  const machines = new TwoMachines(seed, options, bytes(seed, draws.below(20_000)));
  const pair = machines.pair(bytes(seed + 1, draws.below(20_000)));
  for (let at = 0; at < 8; at++) {
    machines.world.after(draws.below(3000), "test", null, () => {
      const [from, to] = draws.pick([["node1", "client1"], ["client1", "node1"]] as const);
      const end = draws.pick([pair.near, pair.far]);
      const machine = draws.pick([machines.server, machines.client]);
      const forMs = draws.skewed(10, 2500);
      const faults = [
        () => machines.network.apply({ kind: "cut", at: 0, from, to, forMs }),
        () => machines.network.apply({ kind: "throttle", at: 0, from, to, forMs, bytesPerMs: draws.skewed(0.5, 50) }),
        () => (machine.pause(), machines.world.after(forMs, "test", null, () => machine.resume())),
        () => (end.socket.pause(), machines.world.after(forMs, "test", null, () => end.socket.resume())),
        () => machines.network.apply({ kind: "reset", at: 0, node: 1 }),
        () => machines.network.apply({ kind: "halfOpen", at: 0, from, to }),
        () => machine.end(draws.pick(["process", "power"])),
        () => end.socket.destroy(),
        () => end.socket.end(),
      ];
      draws.pick(mayLose ? faults : faults.slice(0, 4))();
    });
  }
  machines.run(10_000);
  machines.network.heal();
  machines.run(60_000);
  return Object.assign(machines, pair);
}

describe("bytes", () => {
  test("arrive completely and in order, however long they are delayed, if the connection does not break", () => {
    for (let seed = 0; seed < 150; seed++) {
      const { near, far } = turmoil(seed, false);
      expect([near.closes, far.closes]).toEqual([[], []]);
      expect(far.received).toEqual(near.accepted);
      expect(near.received).toEqual(far.accepted);
      expect(near.accepted.length + far.accepted.length).toBeGreaterThan(0);
    }
  });

  test("arrive without gaps after any fault, and each end gets at most one onClose()", () => {
    let whole = 0;
    let cut = 0;
    for (let seed = 0; seed < 300; seed++) {
      const { near, far } = turmoil(seed, true);
      expect(startsWith(near.accepted, far.received)).toBe(true);
      expect(startsWith(far.accepted, near.received)).toBe(true);
      expect(near.closes.length).toBeLessThanOrEqual(1);
      expect(far.closes.length).toBeLessThanOrEqual(1);
      if (far.received.length === near.accepted.length) whole++;
      else cut++;
    }
    expect(whole).toBeGreaterThan(50);
    expect(cut).toBeGreaterThan(50);
  });

  test("of a chunk are overwritten after onData()", () => {
    const machines = new TwoMachines(1, QUIET);
    const { far } = machines.pair(bytes(1, 100));
    machines.run(100);
    expect(far.received).toEqual([...bytes(1, 100)]);
    expect([...far.kept[0]!]).toEqual(new Array(100).fill(0xdb));
  });

  test("are accepted up to the window size while the peer is paused, and onDrain() reports new room", () => {
    const machines = new TwoMachines(2, { ...QUIET, windowBytesMin: 5000, windowBytesMax: 5001 });
    const { near, far } = machines.pair(bytes(1, 20_000));
    far.socket.pause();
    const before = far.received.length;
    machines.run(1000);
    expect(near.sent - far.received.length).toBe(5000);
    expect(far.received.length - before).toBeLessThanOrEqual(1000);
    expect(near.socket.write(new Uint8Array(1))).toBe(0);
    far.socket.resume();
    machines.run(1000);
    expect(far.received).toEqual(near.accepted);
    expect(near.sent).toBe(20_000);
    expect(near.drains).toBeGreaterThan(1);
  });
});

test("the same seed gives the same run", () => {
  for (let seed = 0; seed < 20; seed++) {
    const hash = turmoil(seed, true).world.trace.hash;
    expect(turmoil(seed, true).world.trace.hash).toBe(hash);
    expect(turmoil(seed + 1000, true).world.trace.hash).not.toBe(hash);
  }
});

describe("sockets", () => {
  test("know their addresses, and end() delivers what was accepted", () => {
    const machines = new TwoMachines(3, QUIET);
    const { near, far } = machines.pair(bytes(1, 3000));
    expect(near.socket.remote).toEqual({ host: "node1", port: PORT });
    expect(far.socket.remote).toEqual(near.socket.local);
    near.socket.end();
    expect(near.closes).toEqual([null]);
    expect(near.socket.write(new Uint8Array(1))).toBe(-1);
    machines.run(100);
    expect(far.received).toEqual(near.accepted);
    expect(far.closes).toEqual([null]);
    expect(machines.network.open).toBe(0);
  });

  test("a paused peer gets the end of the connection when it reads again", () => {
    const machines = new TwoMachines(4, QUIET);
    const { near, far } = machines.pair();
    far.socket.pause();
    near.socket.end();
    machines.run(100);
    expect(far.closes).toEqual([]);
    far.socket.resume();
    machines.run(100);
    expect(far.closes).toEqual([null]);
  });

  test("destroy() resets the connection, also if the peer is paused", () => {
    const machines = new TwoMachines(5, QUIET);
    const { near, far } = machines.pair();
    far.socket.pause();
    near.socket.destroy();
    expect(near.closes).toEqual([null]);
    machines.run(100);
    expect(far.closes).toEqual(["ECONNRESET"]);
    for (const { socket } of [near, far]) {
      socket.end();
      socket.destroy();
      socket.pause();
      socket.resume();
    }
    expect([near.closes.length, far.closes.length]).toEqual([1, 1]);
  });

  test("a socket may be destroyed while it is accepted", () => {
    const machines = new TwoMachines(6);
    const closes: (Error | null)[] = [];
    void machines.serverIo.net.listen({ host: "", port: PORT }, (socket) => {
      socket.destroy();
      return { onData() {}, onDrain() {}, onClose: (error) => void closes.push(error) };
    }, machines.serverIo.deadlines.in("listen", 1000));
    const dialled = machines.dial();
    machines.run(1000);
    expect(closes).toEqual([null]);
    expect(dialled.end!.closes).toEqual(["ECONNRESET"]);
  });
});

describe("connecting", () => {
  test("is refused if no process listens, or if it has ended", () => {
    const machines = new TwoMachines(7);
    const refused = machines.dial();
    machines.run(1000);
    expect(refused.failed).toBe("ECONNREFUSED");
    machines.serve();
    const opened = machines.dial();
    machines.run(1000);
    expect(opened.end!.closes).toEqual([]);
    machines.server.end("process");
    const afterwards = machines.dial();
    machines.run(1000);
    expect(afterwards.failed).toBe("ECONNREFUSED");
  });

  test("gets no answer during a cut in either direction, or from a machine without power", () => {
    for (const [from, to] of [["node1", "client1"], ["client1", "node1"]] as const) {
      const machines = new TwoMachines(8);
      machines.serve();
      machines.network.apply({ kind: "cut", at: 0, from, to, forMs: 2000 });
      const [impatient, patient] = [machines.dial(undefined, 500), machines.dial(undefined, 10_000)];
      machines.run(1900);
      expect([impatient.failed, impatient.end, patient.failed, patient.end]).toEqual(["DeadlineExceeded", null, null, null]);
      machines.run(5000);
      expect([impatient.end, patient.end?.closes]).toEqual([null, []]);
    }
    const machines = new TwoMachines(9);
    machines.serve();
    machines.server.end("power");
    const dialled = machines.dial();
    machines.run(10_000);
    expect(dialled.failed).toBe("DeadlineExceeded");
  });

  test("to a paused process succeeds up to the backlog, and the process accepts the connections when it continues", () => {
    const machines = new TwoMachines(10, { backlog: 2 });
    machines.serve();
    machines.server.pause();
    const dialled = [machines.dial(), machines.dial(), machines.dial()];
    machines.run(900);
    expect(dialled.filter(({ end }) => end !== null).length).toBe(2);
    expect(machines.accepted.length).toBe(0);
    machines.server.resume();
    machines.run(3000);
    expect(machines.accepted.length).toBe(3);
  });

  test("listening fails on a port in use and on the address of another machine", () => {
    const machines = new TwoMachines(11);
    const { net, deadlines } = machines.serverIo;
    const failed: string[] = [];
    const listen = (host: string, port: number) =>
      void net.listen({ host, port }, (socket) => new End(socket, new Uint8Array(0)), deadlines.in("listen", 1000))
        .then(({ address }) => address.port, (error) => failed.push(error.code));
    listen("node1", PORT);
    listen("0.0.0.0", PORT);
    listen("client1", 1);
    listen("node1", 0);
    machines.run(10);
    expect(failed).toEqual(["EADDRINUSE", "EADDRNOTAVAIL"]);
  });
});

describe("faults", () => {
  test("a cut delays bytes in one direction and loses nothing", () => {
    const machines = new TwoMachines(12, QUIET, bytes(2, 10_000));
    const { near, far } = machines.pair();
    machines.run(100);
    const before = near.received.length;
    machines.network.apply({ kind: "cut", at: 0, from: "node1", to: "client1", forMs: 1000 });
    expect(far.socket.write(bytes(3, 500))).toBe(500);
    expect(near.socket.write(bytes(4, 500))).toBe(500);
    machines.run(900);
    expect(near.received.length).toBe(before);
    expect(far.received.length).toBe(500);
    machines.run(3000);
    expect(near.received.length).toBe(before + 500);
    expect([near.closes, far.closes]).toEqual([[], []]);
  });

  test("a reset ends all connections of the machine at both ends", () => {
    const machines = new TwoMachines(13);
    const { near, far } = machines.pair();
    machines.network.apply({ kind: "reset", at: 0, node: 2 });
    machines.run(100);
    expect([near.closes, far.closes]).toEqual([[], []]);
    machines.network.apply({ kind: "reset", at: 0, node: 1 });
    machines.run(100);
    expect([near.closes, far.closes]).toEqual([["ECONNRESET"], ["ECONNRESET"]]);
  });

  test("bytes that are written before the sender learns of a reset never arrive behind a gap", () => {
    let lost = 0;
    for (let seed = 0; seed < 50; seed++) {
      const machines = new TwoMachines(seed, { ...QUIET, delayMsMin: 2, delayMsMax: 3, windowBytesMin: 1000, windowBytesMax: 1001 });
      const { near, far } = machines.pair(bytes(seed, 90));
      machines.network.apply({ kind: "reset", at: 0, node: 1 });
      const more = bytes(seed + 1, 10);
      const taken = near.socket.write(more);
      near.socket.end();
      machines.run(1000);
      expect(startsWith([...near.accepted, ...more.subarray(0, taken)], far.received)).toBe(true);
      expect(far.closes).toEqual(["ECONNRESET"]);
      if (far.received.length < near.accepted.length) lost++;
    }
    expect(lost).toBeGreaterThan(10);
  });

  test("if a cut loses a reset, the peer notices the broken connection by keepalive", () => {
    const machines = new TwoMachines(15, QUIET);
    const { near, far } = machines.pair();
    machines.network.apply({ kind: "cut", at: 0, from: "node1", to: "client1", forMs: 1000 });
    far.socket.destroy();
    machines.run(50_000);
    expect(near.closes).toEqual([]);
    machines.run(100_000);
    expect(near.closes).toEqual(["ETIMEDOUT"]);
  });

  test("a throttle limits the bandwidth until it ends", () => {
    const machines = new TwoMachines(14, QUIET);
    machines.serve();
    machines.network.apply({ kind: "throttle", at: 0, from: "client1", to: "node1", forMs: 5000, bytesPerMs: 1 });
    const dialled = machines.dial(bytes(1, 10_000));
    machines.run(2000);
    const [far] = machines.accepted;
    expect(far!.received.length).toBeGreaterThan(1500);
    expect(far!.received.length).toBeLessThan(2001);
    machines.network.heal();
    machines.run(10);
    expect(far!.received).toEqual(dialled.end!.accepted);
  });

  test("an end of a half-open connection notices it after a write, or by keepalive", () => {
    const seen = new Set<string>();
    for (let seed = 0; seed < 20; seed++) {
      for (const writes of [true, false]) {
        const machines = new TwoMachines(seed);
        const { near, far } = machines.pair();
        machines.run(100);
        machines.network.apply({ kind: "halfOpen", at: 0, from: "node1", to: "client1" });
        machines.run(10_000);
        expect(near.closes).toEqual([]);
        if (writes) near.socket.write(new Uint8Array(1));
        machines.run(10_000);
        seen.add(`${writes} ${near.closes} ${far.closes}`);
        expect(far.received).toEqual([]);
        machines.run(120_000);
        expect([near.closes.length, far.closes.length]).toEqual([1, 1]);
      }
    }
    // Either one end has dropped the connection, or a device between the two: then both ends consider it open.
    expect([...seen].sort()).toEqual(["false  ", "false  ETIMEDOUT", "true  ", "true ECONNRESET ETIMEDOUT"]);
  });
});

describe("processes", () => {
  test("the end of a process closes its connections and frees its port", () => {
    const seen = new Set<string>();
    for (let seed = 0; seed < 20; seed++) {
      const machines = new TwoMachines(seed);
      const { near, far } = machines.pair();
      machines.run(100);
      machines.server.end("process");
      machines.run(1000);
      expect(far.closes).toEqual([]);
      seen.add(String(near.closes));
      machines.serverIo = machines.server.start();
      machines.serve();
      const again = machines.dial();
      machines.run(1000);
      expect(again.end!.closes).toEqual([]);
    }
    expect([...seen].sort()).toEqual(["", "ECONNRESET"]);
  });

  test("after a power loss, peers get no reset until the machine is back", () => {
    const machines = new TwoMachines(16);
    const { near } = machines.pair();
    machines.server.end("power");
    machines.run(5000);
    expect(near.socket.write(new Uint8Array(1))).toBe(1);
    machines.run(5000);
    expect(near.closes).toEqual([]);
    machines.serverIo = machines.server.start();
    machines.run(2000);
    expect(near.closes).toEqual(["ECONNRESET"]);
  });

  test("a paused process gets data and the end of the connection when it continues", () => {
    const machines = new TwoMachines(17, QUIET);
    const { near, far } = machines.pair();
    machines.server.pause();
    near.socket.write(bytes(1, 1000));
    near.socket.end();
    machines.run(1000);
    expect([far.received, far.closes]).toEqual([[], []]);
    machines.server.resume();
    machines.run(1000);
    expect([far.received, far.closes]).toEqual([[...bytes(1, 1000)], [null]]);
  });

  test("data for a closed socket is answered with a reset", () => {
    const machines = new TwoMachines(18, QUIET);
    const { near, far } = machines.pair();
    far.socket.end();
    expect(near.socket.write(new Uint8Array(10))).toBe(10);
    expect(far.closes).toEqual([null]);
    machines.run(100);
    expect(far.received).toEqual([]);
    expect(near.closes.length).toBe(1);
  });
});

describe("HTTP", () => {
  const ask = (machines: TwoMachines, answered: string[]) =>
    void machines.network.http(
      { owner: machines.client.process!, host: "client1" },
      { host: "node1", port: 8080 },
      new Request("http://node1:8080/x"),
    )
      .then(async (response) => answered.push(await response.text()), (error) => answered.push(error.code));
  const serve = (machines: TwoMachines) =>
    void machines.serverIo.net.listenHttp(
      { host: "node1", port: 8080 },
      async (request, remote) => new Response(`${new URL(request.url).pathname} for ${remote!.host}`),
      machines.serverIo.deadlines.in("listen", 1000),
    );

  test("a request whose connection breaks fails, although the server may have handled it", () => {
    for (const fault of [{ kind: "reset", at: 0, node: 1 }, { kind: "halfOpen", at: 0, from: "client1", to: "node1" }] as const) {
      const machines = new TwoMachines(19, QUIET);
      const answered: string[] = [];
      let handled = 0;
      const io = machines.serverIo;
      void io.net.listenHttp({ host: "node1", port: 8080 }, () => {
        handled++;
        return new Promise((resolve) => io.timers.after(50, () => resolve(new Response("late"))));
      }, io.deadlines.in("listen", 1000));
      ask(machines, answered);
      machines.run(20);
      machines.network.apply(fault);
      machines.run(1000);
      expect([answered, handled]).toEqual([[fault.kind === "reset" ? "ECONNRESET" : "ETIMEDOUT"], 1]);
    }
  });

  test("a request fails without an open port, and when the process of the server ends", () => {
    const machines = new TwoMachines(19);
    const answered: string[] = [];
    ask(machines, answered);
    machines.run(100);
    serve(machines);
    ask(machines, answered);
    expect(answered).toEqual(["ECONNREFUSED"]);
    machines.run(100);
    expect(answered).toEqual(["ECONNREFUSED", "/x for client1"]);
    machines.server.pause();
    ask(machines, answered);
    machines.run(1000);
    machines.server.end("process");
    machines.run(1000);
    expect(answered.slice(2)).toEqual(["ECONNRESET"]);
  });

  test("a request waits until a cut ends", () => {
    const machines = new TwoMachines(20);
    serve(machines);
    machines.network.apply({ kind: "cut", at: 0, from: "node1", to: "client1", forMs: 1500 });
    const answered: string[] = [];
    ask(machines, answered);
    machines.run(1400);
    expect(answered).toEqual([]);
    machines.run(5000);
    expect(answered).toEqual(["/x for client1"]);
  });
});

test("the simulated network refuses TLS instead of ignoring it", async () => {
  const { net, deadlines } = new TwoMachines(1).serverIo;
  const [address, deadline] = [{ host: "node1", port: PORT }, deadlines.in("test", 1000)];
  const tls = { credentials: { identity: null, trusted: [] }, clientAuth: "none", verify: "host" } as const;
  const open = (socket: Socket) => new End(socket, new Uint8Array(0));
  await expect(net.listen(address, open, deadline, tls)).rejects.toThrow(/has no TLS/);
  await expect(net.listenHttp(address, () => new Response(), deadline, tls)).rejects.toThrow(/has no TLS/);
  await expect(net.dial(address, open, deadline, tls)).rejects.toThrow(/has no TLS/);
});
