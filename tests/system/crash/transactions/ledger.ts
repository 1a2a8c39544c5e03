/**
 * Checks the records of transfers as a reader of committed records sees them. The sum of all balances never changes, each account has its records in
 * order and without gaps, and each transfer is visible completely or not at all.
 */

const INITIAL_BALANCE = 100;

interface Account {
  readonly sequence: number;
  readonly balance: number;
}

export class Ledger {
  readonly #problem: (text: string) => void;
  readonly #accounts = new Map<string, Account>();
  /** Amounts of transfers of which only one of the two records has been read. */
  readonly #halves = new Map<string, number>();
  readonly #complete = new Set<string>();
  readonly #committed = new Set<string>();
  readonly #aborted = new Set<string>();
  /** Sum of all changes of balances. */
  #gained = 0;
  /** Sum of the amounts in `#halves`. */
  #onTheWay = 0;

  /** @param problem called with the description of each error. */
  constructor(problem: (text: string) => void) {
    this.#problem = problem;
  }

  get committed(): number {
    return this.#committed.size;
  }

  get aborted(): number {
    return this.#aborted.size;
  }

  /** Adds a record in the order of its partition: `partition offset account transfer sequence amount balance`. */
  read(line: string): void {
    const [partition, offset, account, transfer, ...numbers] = line.split(" ") as [string, string, string, string, ...string[]];
    const [sequence, amount, balance] = numbers.map(Number) as [number, number, number];
    const where = `account ${account} at offset ${offset} of partition ${partition}, transfer ${transfer}`;
    const before = this.#accounts.get(account) ?? { sequence: 0, balance: INITIAL_BALANCE };
    this.#accounts.set(account, { sequence, balance });
    if (sequence !== before.sequence + 1) this.#problem(`record ${sequence} follows record ${before.sequence}: ${where}`);
    if (this.#aborted.has(transfer)) this.#problem(`an aborted transfer is visible: ${where}`);

    const other = this.#halves.get(transfer);
    if (other === undefined) this.#halves.set(transfer, amount);
    else {
      this.#halves.delete(transfer);
      this.#complete.add(transfer);
    }
    this.#gained += balance - before.balance;
    this.#onTheWay += other === undefined ? amount : -other;
    if (this.#gained !== this.#onTheWay) this.#problem(`the total has changed by ${this.#gained - this.#onTheWay}: ${where}`);
  }

  /** Adds the outcome that a producer reports: `committed <transfer>` or `aborted <transfer>`. */
  report(outcome: string, transfer: string): void {
    if (outcome === "committed") this.#committed.add(transfer);
    else this.#aborted.add(transfer);
    if (outcome === "aborted" && (this.#complete.has(transfer) || this.#halves.has(transfer))) {
      this.#problem(`the aborted transfer ${transfer} is visible`);
    }
  }

  /** Returns the transfers that must still become completely visible. */
  expected(): readonly string[] {
    return [...this.#committed, ...this.#halves.keys()].filter((transfer) => !this.#complete.has(transfer));
  }

  hasAll(transfers: readonly string[]): boolean {
    return transfers.every((transfer) => this.#complete.has(transfer));
  }
}
