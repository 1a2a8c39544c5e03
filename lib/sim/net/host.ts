/** A machine on the simulated network, with its open ports and its power state. The machine remains when its process ends. */
import type { HttpHandler, Socket, SocketHandler } from "../../io/mod.ts";
import type { Owner } from "../world.ts";

/** A listener that `Host` notifies when a machine has power again. */
export interface PowerListener {
  onPowerUp(): void;
}

export interface OpenPort {
  readonly owner: Owner;
  /** Handler for new TCP connections, or null for an HTTP port. */
  readonly accept: ((socket: Socket) => SocketHandler) | null;
  readonly serve: HttpHandler | null;
  /** Number of connections that the operating system has accepted, but the process has not accepted yet. */
  backlog: number;
}

const FIRST_EPHEMERAL_PORT = 49_152;

export class Host {
  readonly name: string;
  readonly ports = new Map<number, OpenPort>();
  #hasPower = true;
  #waiting: PowerListener[] = [];
  #nextPort = FIRST_EPHEMERAL_PORT;

  constructor(name: string) {
    this.name = name;
  }

  get hasPower(): boolean {
    return this.#hasPower;
  }

  ephemeralPort(): number {
    while (this.ports.has(this.#nextPort)) this.#nextPort++;
    return this.#nextPort++;
  }

  whenPowered(waiting: PowerListener): void {
    this.#waiting.push(waiting);
  }

  powerUp(): void {
    if (this.#hasPower) return;
    this.#hasPower = true;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const each of waiting) each.onPowerUp();
  }
  powerDown(): void {
    this.#hasPower = false;
  }

  /** Closes the ports of a process that has ended. */
  release(owner: Owner): void {
    for (const [port, open] of this.ports) if (open.owner === owner) this.ports.delete(port);
  }
}
