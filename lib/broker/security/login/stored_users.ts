/** Checks passwords against the SCRAM credentials in the metadata. An unknown user costs the same work as a wrong password. */
import type { Controller } from "../../../controller/types.ts";
import type { Deadline, Io } from "../../../io/mod.ts";
import {
  hmac,
  isPasswordOf,
  isSameSecret,
  SCRAM_ITERATIONS_MIN,
  SCRAM_MECHANISMS,
  SCRAM_RANDOM_BYTES,
  type ScramCredential,
  type ScramMechanism,
} from "../../../protocol/mod.ts";
import { HashQueue } from "./hash_queue.ts";

/** Maximum number of users whose password is remembered as verified. The oldest entry makes room. */
const VERIFIED_MAX = 10_000;

export type UserSource = Pick<Controller, "image" | "current" | "onApplied">;

export class StoredUsers {
  readonly queue: HashQueue;
  readonly #io: Io;
  readonly #controller: UserSource;
  /** The latest correct password of each user as a keyed hash, with the credential that it matched. */
  readonly #verified = new Map<string, { readonly digest: Uint8Array; readonly credential: ScramCredential }>();
  #digestKey: Uint8Array | null = null;
  /** The callbacks of `whenDeleted` with their users. At most one per connection. */
  readonly #watchers = new Map<() => void, string>();
  #watch: { cancel(): void } | null = null;

  constructor(io: Io, controller: UserSource) {
    this.queue = new HashQueue(io);
    this.#controller = controller;
    this.#io = io;
  }

  /** Waits until this node knows all users that other nodes have created. Without a quorum, continues with the users that it knows. */
  async catchUp(deadline: Deadline): Promise<void> {
    await this.#controller.current(deadline);
  }

  /** Returns the user's credential. If there is none, returns an invented one that matches no password. */
  credentialOf(user: string, mechanism: ScramMechanism): ScramCredential {
    const { access, brokers, clusterId } = this.#controller.image;
    // The invented salt must be the same on all nodes and after restarts, and unpredictable for a client that has not logged in.
    const key = `${clusterId} ${[...brokers.values()].sort((a, b) => a.id - b.id)[0]?.directoryId}`;
    const random = hmac("sha256", key, `${mechanism} ${user}`);
    const bytes = random.subarray(0, SCRAM_RANDOM_BYTES);
    // Kafka's tools write a number of 130 bits in base 36, and other tools use random bytes. Neither form may prove that a user exists.
    const salt = random.at(-1)! % 2 === 0 ? bytes.toBase64() : btoa(BigInt.asUintN(130, BigInt(`0x${bytes.toHex()}`)).toString(36));
    return access.users.get(user)?.[mechanism] ?? { salt, iterations: SCRAM_ITERATIONS_MIN, storedKey: "", serverKey: "" };
  }

  /** Returns whether the user still has this credential. */
  has(user: string, { storedKey }: ScramCredential): boolean {
    return Object.values(this.#controller.image.access.users.get(user) ?? {}).some((own) => isSameSecret(own.storedKey, storedKey));
  }

  /** Returns a text that changes with each change of the user's credentials. */
  fingerprintOf(user: string): string {
    const credentials = this.#controller.image.access.users.get(user);
    return SCRAM_MECHANISMS.map((mechanism) => credentials?.[mechanism]?.storedKey).join();
  }

  exists(user: string): boolean {
    return this.#controller.image.access.users.has(user);
  }

  /** @throws {Overloaded} @throws {DeadlineExceeded} */
  async isPassword(user: string, password: string, host: string, deadline: Deadline): Promise<boolean> {
    const digest = hmac("sha256", this.#digestKey ??= this.#io.random("password-digest").bytes(32), password);
    if (this.#isVerified(user, digest)) return true;
    await this.catchUp(deadline);
    await this.queue.run(host, () => this.#isVerified(user, digest) || this.#verify(user, password, digest), deadline);
    return this.#isVerified(user, digest);
  }

  /** Calls `fire` once when the user has no credentials any more. */
  whenDeleted(user: string, fire: () => void): { cancel(): void } {
    this.#watchers.set(fire, user);
    this.#watch ??= this.#watchDeletions();
    return { cancel: () => void this.#watchers.delete(fire) };
  }

  #isVerified(user: string, digest: Uint8Array): boolean {
    const known = this.#verified.get(user);
    return known !== undefined && isSameSecret(known.digest, digest) && this.has(user, known.credential);
  }

  #verify(user: string, password: string, digest: Uint8Array): void {
    for (const mechanism of SCRAM_MECHANISMS) {
      const credential = this.credentialOf(user, mechanism);
      if (!isPasswordOf(mechanism, credential, password)) continue;
      if (this.#verified.size >= VERIFIED_MAX) this.#verified.delete(this.#verified.keys().next().value!);
      return void this.#verified.set(user, { digest, credential });
    }
  }

  #watchDeletions(): { cancel(): void } {
    let { access } = this.#controller.image;
    let { revision } = access;
    return this.#controller.onApplied((_delta, image) => {
      if (image.access === access && access.revision === revision) return;
      access = image.access;
      revision = access.revision;
      for (const [fire, user] of this.#watchers) if (!access.users.has(user) && this.#watchers.delete(fire)) fire();
    });
  }
}
