/**
 * Checks that the other members accept connections at the addresses that they advertise. A link
 * does not prove that, because either side may have opened it. But checkpoints, forwarded requests
 * and clients need the address.
 */
import { errorText } from "../../base/errors.ts";
import type { HealthReport } from "../links/messages.ts";

const checkAfterMs = 2_000;
/** One failure may be a member that is stopping. */
const failuresMinCount = 2;

interface Check {
  /** Infinity during an attempt, and after a successful one. */
  dueInMs: number;
  failures: number;
  why: string;
}

export class AddressChecks {
  readonly #dial: (node: number) => Promise<void>;
  /** For the members that have a link to this node. */
  readonly #checks = new Map<number, Check>();

  constructor(dial: (node: number) => Promise<void>) {
    this.#dial = dial;
  }

  get failed(): HealthReport["undialable"] {
    return [...this.#checks]
      .filter(([, { failures }]) => failures >= failuresMinCount)
      .map(([node, { why }]) => ({ node, why }));
  }

  /** Checks each newly linked member, and repeats only the checks that fail. */
  advance(passedMs: number, linked: readonly number[]): void {
    for (const node of this.#checks.keys()) if (!linked.includes(node)) this.#checks.delete(node);
    for (const node of linked) {
      const check = this.#checks.getOrInsertComputed(node, () => ({
        dueInMs: checkAfterMs,
        failures: 0,
        why: "",
      }));
      check.dueInMs -= passedMs;
      if (check.dueInMs <= 0) void this.#attempt(node, check);
    }
  }

  /** Checks a member again, because a connection to it could not be opened. */
  repeat(node: number): void {
    const check = this.#checks.get(node);
    if (check !== undefined) check.dueInMs = Math.min(check.dueInMs, checkAfterMs);
  }

  async #attempt(node: number, check: Check): Promise<void> {
    check.dueInMs = Infinity;
    try {
      await this.#dial(node);
      check.failures = 0;
    } catch (error) {
      check.failures++;
      check.why = errorText(error);
      check.dueInMs = checkAfterMs;
    }
  }
}
