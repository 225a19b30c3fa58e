/**
 * Checks workflows by their effects on an outside ledger. The judges use only the public API, so
 * they run on any database. docs/inside/simulator.md lists the properties.
 */
import { must } from "../../src/base/assert.ts";
import type { Truba } from "../../src/client/truba.ts";
import type { CacheOptions } from "../../src/client/workflows/run-cache.ts";
import type { Desk } from "./desk.ts";
import { Evidence } from "./evidence.ts";
import { Ledger, type Sender } from "./ledger.ts";
import { Operator } from "./operator.ts";
import { bookings, payments, payroll, ProgramCode } from "./program-code.ts";
import { partsOf, type Plan } from "./program.ts";

export class LedgerCheck {
  /** By the id of the outermost run. */
  readonly #plays = new Map<string, { evidence: Evidence; ledger: Ledger }>();

  async createQueues(db: Truba): Promise<void> {
    await db.queue(payments).create();
    await db.queue(bookings).create();
  }

  workOnRuns(db: Truba, sender: Sender, cache?: CacheOptions) {
    const onError = (error: unknown, run?: { id: string; step?: string }): void => {
      const { message } = error as Error;
      for (const { evidence } of this.#plays.values()) {
        if (run === undefined || !evidence.runs.has(run.id)) continue;
        evidence.reports.push({ ...run, message });
        if (message.includes("the code no longer makes"))
          evidence.violate("unchanged code is reported as changed", message);
        if (!message.startsWith("request")) evidence.note(`onError of ${run.id}: ${message}`);
      }
    };
    return db.workflows(payroll).work({ concurrency: 100, onError, ...cache }, (ctx, input) => {
      const { evidence, ledger } = must(this.#plays.get(input.root));
      return new ProgramCode(evidence, ledger, sender).run(ctx, input);
    });
  }

  workOnTasks(db: Truba, sender: Sender) {
    const options = { concurrency: 100, backoff: { first: 20 }, onError() {} };
    const ledgerOf = ({ root }: { root: string }): Ledger => must(this.#plays.get(root)).ledger;
    return [
      db.queue(payments).work(options, (task) => {
        const key = task.idempotencyKey;
        return ledgerOf(task.value).pay(task.value, { key, signal: task.signal }, sender);
      }),
      db
        .queue(bookings)
        .work(options, ({ task, value }) => void ledgerOf(value).bookings.set(String(task), value)),
    ];
  }

  /** Adds an event, such as a crash, to the story and the counts of every program. */
  note(what: string): void {
    for (const { evidence } of this.#plays.values()) {
      evidence.note(what);
      evidence.count(what);
    }
  }

  /** Plays a program as the run `id`, until all its runs have ended. Plays may overlap. */
  async play(id: string, plan: Plan, desk: Desk): Promise<Evidence> {
    const evidence = new Evidence(id, plan, desk.clock);
    const ledger = new Ledger(evidence);
    this.#plays.set(id, { evidence, ledger });
    await new Operator(desk, evidence, ledger).play();
    for (const is of new Set(partsOf(plan.program).map((part) => part.is)))
      evidence.count(`programs with ${is}`);
    evidence.counts.set("payments", ledger.effects.size).set("refunds", ledger.refunds.size);
    return evidence;
  }
}
