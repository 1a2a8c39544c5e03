/** Passes events to a node: at once while it runs, later while it is paused, and never after it was killed. */

export class Gate {
  #state: "running" | "paused" | "killed" = "running";
  /** Events of a paused node, oldest first. Its sockets are paused too, so the number does not grow with the traffic. */
  readonly #held: (() => void)[] = [];

  get isKilled(): boolean {
    return this.#state === "killed";
  }
  get isPaused(): boolean {
    return this.#state === "paused";
  }
  /** Whether `deliver` would postpone an event. */
  get isHolding(): boolean {
    return this.isPaused || this.#held.length > 0;
  }

  deliver(fire: () => void): void {
    if (this.isHolding) this.#held.push(fire);
    else if (!this.isKilled) fire();
  }

  /** Starts an operation and delivers its result. A killed node starts nothing, and the promise never settles. */
  call<T>(start: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (!this.isKilled) start().then((value) => this.deliver(() => resolve(value)), (error) => this.deliver(() => reject(error)));
    });
  }

  setPaused(isPaused: boolean): void {
    if (this.isKilled) return;
    this.#state = isPaused ? "paused" : "running";
    while (!this.isPaused && this.#held.length > 0) this.#held.shift()!();
  }

  kill(): void {
    this.#state = "killed";
    this.#held.length = 0;
  }
}
