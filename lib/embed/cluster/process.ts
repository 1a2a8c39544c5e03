/** Wraps an `Io`, so that one node can be killed, paused, isolated or given a bad disk while the others in this process continue. */
import { createDeadlines, type Io, type Timer, type Timers } from "../../io/mod.ts";
import { Gate } from "./gate.ts";
import { ProcessDisk } from "./process_disk.ts";
import { type PeerPorts, ProcessNet } from "./process_net.ts";

/** One run of a node, from its start to its end. */
export class Process {
  readonly io: Io;
  readonly disk: ProcessDisk;
  readonly net: ProcessNet;
  readonly #gate = new Gate();
  readonly #timers = new Set<Timer>();

  /** @param onFatal called if the node cannot continue safely. A real process would exit. */
  constructor(machine: Io, peerPorts: PeerPorts, onFatal: (why: string) => void) {
    const gate = this.#gate;
    const timers = this.#gatedTimers(machine.timers);
    const deadlines = createDeadlines(machine.clock, timers);
    this.disk = new ProcessDisk(machine.disk, gate, timers, deadlines);
    this.net = new ProcessNet(machine.net, gate, peerPorts);
    this.io = {
      ...machine,
      timers,
      deadlines,
      disk: this.disk.wrapped,
      net: this.net.wrapped,
      cpu: { run: (job, deadline) => gate.call(() => machine.cpu.run(job, deadline)) },
      fatal: (_exitCode, why) => void (gate.isKilled || onFatal(why)),
    };
  }

  get isPaused(): boolean {
    return this.#gate.isPaused;
  }

  /** Acts like SIGSTOP and SIGCONT. Connections stay open, and the clocks continue. */
  setPaused(isPaused: boolean): void {
    this.#gate.setPaused(isPaused);
    this.net.followPause();
  }

  /** Acts like SIGKILL, except that files stay open until `disk.closeFiles`. */
  kill(): void {
    this.#gate.kill();
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
    this.net.closeAll();
  }

  #gatedTimers(timers: Timers): Timers {
    const gate = this.#gate;
    return {
      after: (delayMs, fire, keepsAlive) => {
        if (gate.isKilled) return { cancel() {} };
        // The node can cancel a timer that has expired during a pause.
        const timer: Timer = timers.after(delayMs, () => gate.deliver(() => this.#timers.delete(timer) && fire()), keepsAlive);
        this.#timers.add(timer);
        return { cancel: () => this.#timers.delete(timer) && timer.cancel() };
      },
      soon: (fire) => timers.soon(() => gate.deliver(fire)),
    };
  }
}
