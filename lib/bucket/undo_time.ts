/**
 * Decides for how long deletions can be undone. A change of `bucket.undo.ms` in a running cluster asks first, but a start cannot ask
 * (decision 68). So the catalog remembers the value of the controller's start, and a lower one applies only after that time has passed.
 */
import type { Services } from "../broker/mod.ts";
import { UNDO_SETTING } from "../config/mod.ts";
import { toNumberOrInfinity } from "../protocol/mod.ts";
import { logOf } from "../telemetry/mod.ts";
import type { Catalog } from "./catalog/catalog.ts";

const log = logOf("bucket");

export class UndoTime {
  readonly #services: Services;
  /** The value that this node has found in the catalog as the controller of `term`. It applies until the monotonic time `endsAt`. */
  #earlier = { term: -1, ms: 0, endsAt: -Infinity };

  constructor(services: Services) {
    this.#services = services;
  }

  /** The time that applies now. A longer one that is set for another broker counts too, because that one may have been the controller. */
  get ms(): number {
    const { settings, controller: { image } } = this.#services;
    const ofBrokers = Array.from(image.brokers.keys(), (id) => Number(image.configs("broker", String(id)).get(UNDO_SETTING) ?? 0));
    return Math.max(this.#isConfirmed ? toNumberOrInfinity(settings.bucketUndoMs) : this.#ofStartsMs, ...ofBrokers);
  }

  /** Returns the value for the next manifest. The controller must call this before anything expires in its term. */
  follow({ entries }: Catalog): number {
    const { io, controller } = this.#services;
    const { term } = controller.quorum();
    if (term === this.#earlier.term) return this.#ofStartsMs;
    const ms = entries.values().find((entry) => entry.type === "cleanupDefaults")?.undoMs ?? 0;
    this.#earlier = { term, ms, endsAt: io.clock.mono() + ms };
    if (ms > this.#ownMs && !this.#isConfirmed) {
      log("warn", `This node was started with a lower "${UNDO_SETTING}" than the last controller, and will give up deletions earlier`, {
        inMs: ms,
        undoMs: this.#ownMs,
        fix: `To keep the longer time, run "barnabas config set broker ${UNDO_SETTING}=${ms}"`,
      });
    }
    return this.#ofStartsMs;
  }

  get #isConfirmed(): boolean {
    return this.#services.nodeSettings.sourced(UNDO_SETTING)[0]!.source.startsWith("dynamic");
  }

  get #ownMs(): number {
    return Math.min(toNumberOrInfinity(this.#services.nodeSettings.startupValues.bucketUndoMs), Number.MAX_SAFE_INTEGER);
  }

  get #ofStartsMs(): number {
    const { ms, endsAt } = this.#earlier;
    return Math.max(this.#ownMs, this.#services.io.clock.mono() < endsAt ? ms : 0);
  }
}
