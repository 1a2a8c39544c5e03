/**
 * Warns when the broker advertises a loopback address to a client on another machine, which usually cannot connect to it. The address is
 * advertised anyway, because it may work through a proxy or a tunnel (docs/internals/traps.md). Each listener logs at most one warning per hour.
 */
import type { Address, Clock } from "../../io/mod.ts";
import { formatAddress, isLoopback } from "../../config/mod.ts";
import { logOf, type Properties } from "../../telemetry/mod.ts";

const PERIOD_MS = 3_600_000;

export type WriteWarning = (text: string, properties: Properties) => void;

const log = logOf("broker");

export class AdvertisedCheck {
  readonly #clock: Clock;
  readonly #gateways: ReadonlySet<string>;
  readonly #warn: WriteWarning;
  /** For each listener: the time of the last warning, and the number of warnings that were left out since then. */
  readonly #warnings = new Map<string, { at: number; suppressed: number }>();

  /**
   * @param gateways IP addresses of container network gateways. A client that connects from one of them may be on this machine, so it
   * causes no warning.
   */
  constructor(clock: Clock, gateways: readonly string[], warn: WriteWarning = (text, properties) => log("warn", text, properties)) {
    this.#clock = clock;
    this.#gateways = new Set(gateways);
    this.#warn = warn;
  }

  /** Logs a warning if `peer`, a client of `listener`, cannot connect to the `advertised` address. */
  check(listener: string, advertised: Address, peer: Address): void {
    if (!isLoopback(advertised.host)) return;
    const from = peer.host.replace(/^::ffff:/i, "");
    if (isLoopback(from) || this.#gateways.has(from)) return;
    const now = this.#clock.mono();
    const last = this.#warnings.get(listener);
    if (last !== undefined && now - last.at < PERIOD_MS) return void last.suppressed++;
    this.#warnings.set(listener, { at: now, suppressed: 0 });
    this.#warn("A client on another machine got a loopback address and cannot connect to it", {
      listener,
      advertised: formatAddress(advertised.host, advertised.port),
      peer: from,
      advice:
        `Set "advertised.listeners" (--advertise ${listener}://HOST:PORT) or "advertised.host.name" to an address that clients can reach`,
      ...(last === undefined || last.suppressed === 0 ? {} : { suppressed: last.suppressed }),
    });
  }
}
