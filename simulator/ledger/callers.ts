/** Asks the runs of a program, repeats each question with its request id, and judges the replies. */
import { TrubaError } from "../../src/base/errors.ts";
import { chance, type Random } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { delay } from "../../src/base/time/clock.ts";
import type { Workflows } from "../../src/client/workflows/workflows.ts";
import { isFinished, isOpenRun } from "../../src/protocol/verbs/workflow-fields.ts";
import { pick } from "../draws.ts";
import type { Desk } from "./desk.ts";
import { type Evidence, nameInCode, type Snapshot } from "./evidence.ts";
import type { Ledger } from "./ledger.ts";
import { type Output, payroll } from "./program-code.ts";
import { partsOf } from "./program.ts";

interface Reply {
  readonly is: "answered" | "rejected" | "withdrawn" | "abandoned" | "unknown";
  readonly text: string;
}

interface Question {
  readonly id: string;
  readonly name: string;
  /** It is also the value of the question. */
  readonly requestId: string;
  readonly timeout: number;
  readonly askedAtMs: number;
  /** The first reply that was not `unknown`. */
  reply?: Reply;
}

/** A request id lasts for ten minutes. */
const repeatWindowMs = 300_000;
/** How long after its timeout a caller may still wait, if requests take no time. */
const overtimeMs = 10_000;
const unpromptedMaxCount = 6;

export class Callers {
  readonly #desk: Desk;
  readonly #evidence: Evidence;
  readonly #random: Random;
  readonly #workflows: Workflows;
  readonly #names: readonly string[];
  readonly #questions: Question[] = [];
  readonly #waits = new Set<string>();
  readonly #calls: Promise<unknown>[] = [];

  constructor(desk: Desk, evidence: Evidence) {
    const { seed, program } = evidence.plan;
    this.#desk = desk;
    this.#evidence = evidence;
    this.#random = new SeededRandom(seed + 4);
    this.#workflows = desk.db.workflows(payroll) as Workflows;
    this.#names = partsOf(program).flatMap((part) => (part.is === "answer" ? part.name : []));
  }

  /** Asks the runs that wait for it, and now and then another. Returns whether a new wait has begun. */
  ask(runs: Snapshot): boolean {
    if (this.#names.length === 0) return false;
    const random = this.#random;
    if (this.#questions.length < unpromptedMaxCount && chance(random, 0.4))
      this.#begin(pick(random, [...runs.keys()]), pick(random, this.#names));
    const count = this.#waits.size;
    for (const { id, state, steps = [], questions = [], cancelRequested } of runs.values()) {
      if (!isOpenRun(state) || cancelRequested) continue;
      const waits = steps.filter((step) => step.type === "question" && step.state === "waiting");
      for (const { name, startedAtMs } of waits) this.#waits.add(`${id} ${name} ${startedAtMs}`);
      for (const name of new Set(waits.map(nameInCode))) {
        if (questions.some((each) => each.name === name && each.state === "pending")) continue;
        for (let left = pick(random, [1, 1, 2, 3]); left > 0; left--) this.#begin(id, name);
      }
    }
    return this.#waits.size > count;
  }

  /** Call it when all runs have ended. */
  async judge({ requests }: Ledger, runs: Snapshot): Promise<void> {
    const evidence = this.#evidence;
    await Promise.all(this.#calls);
    const given = [...runs.values()].flatMap(
      (run) => (run.result as Output | undefined)?.answers ?? [],
    );
    const takings = [...requests.flatMap(({ order }) => order.questions), ...given];
    for (const question of this.#questions) {
      const { id, requestId } = question;
      const run = runs.get(id);
      const last = await this.#call(question);
      const { reply } = question;
      evidence.count(`questions ${reply?.is ?? "unknown"}`);
      if (last?.is === "unknown" && run && isFinished(run) && this.#desk.isInstant)
        evidence.violate("a question outlasts its run", `${requestId}: ${last.text}`);
      const takers = new Set(
        takings.flatMap((each) => (each.question === requestId ? each.by : [])),
      );
      if (takers.size > 1)
        evidence.violate("a question is taken twice", `${requestId}: ${[...takers].join()}`);
      if (takers.size > 0 && reply?.is === "withdrawn")
        evidence.violate("a withdrawn question acts", requestId);
      const answer = given.find((each) => each.question === requestId);
      if (answer !== undefined && reply !== undefined && !reply.text.startsWith(answer.text))
        evidence.violate("a run and its caller disagree", `${answer.text} / ${reply.text}`);
    }
  }

  #begin(id: string, name: string): void {
    const { clock } = this.#desk;
    const requestId = `${this.#evidence.id}-q${this.#questions.length + 1}`;
    const timeout = pick(this.#random, [20, 200, 3_000]) * (this.#desk.isInstant ? 1 : 5);
    const question = { id, name, requestId, timeout, askedAtMs: clock.monotonicMs() };
    const repeatMs = pick(this.#random, [0, 40, 400, 2_000]);
    this.#questions.push(question);
    this.#evidence.note(`ASK ${id} ${name} as ${requestId}, for ${timeout} ms`);
    this.#calls.push(
      this.#call(question),
      delay(clock, repeatMs).then(() => this.#call(question)),
    );
  }

  async #call(question: Question): Promise<Reply | undefined> {
    const { clock, isInstant, patienceMs = overtimeMs } = this.#desk;
    const { requestId, timeout, askedAtMs } = question;
    const evidence = this.#evidence;
    if (clock.monotonicMs() > askedAtMs + repeatWindowMs) return undefined;
    const reply = await new Promise<Reply | undefined>((resolve) => {
      const violate = (property: string, detail: string): void => {
        evidence.violate(property, detail);
        resolve(undefined);
      };
      const timer = clock.after(timeout + patienceMs, () =>
        violate("a caller waits for ever", requestId),
      );
      void this.#desk
        .persist(() => this.#send(question))
        .then(resolve, (error: unknown) => violate("a caller gets a wrong error", String(error)))
        .finally(() => timer.cancel());
    });
    if (reply === undefined) return undefined;
    const { is, text } = reply;
    if (text !== question.reply?.text) evidence.note(`${requestId} is ${is}: ${text}`);
    if (is === "unknown") return reply;
    if ((is === "answered" || is === "rejected") && !text.startsWith(`${requestId} `))
      evidence.violate("a caller gets another's answer", `${requestId}: ${text}`);
    const first = (question.reply ??= reply);
    if (text !== first.text) evidence.violate("an answer changes", `${first.text} / ${text}`);
    if (is === "withdrawn" && isInstant && clock.monotonicMs() < askedAtMs + timeout)
      await this.#judgeEarlyWithdrawal(question);
    return reply;
  }

  async #send({ id, name, requestId, timeout }: Question): Promise<Reply> {
    try {
      const answer = await this.#workflows.ask(id, name, requestId, { requestId, timeout });
      return { is: "answered", text: answer as string };
    } catch (error) {
      const text = (error as Error).message;
      if (!(error instanceof TrubaError)) return { is: "rejected", text };
      if (error.code === "RUNSTATE") return { is: "withdrawn", text };
      if (error.code !== "UNKNOWNOUTCOME") throw error;
      const { state } = error.cause as { state?: string };
      return { is: state === "abandoned" ? state : "unknown", text };
    }
  }

  async #judgeEarlyWithdrawal({ id, requestId }: Question): Promise<void> {
    const { state, cancelRequested } = await this.#workflows.get(id);
    const { retries, nextRun } = this.#evidence;
    const mayHaveReopened = retries.length > 0 || nextRun !== "none";
    if (isOpenRun(state) && !cancelRequested && !mayHaveReopened)
      this.#evidence.violate("a question is withdrawn without a reason", requestId);
  }
}
