/**
 * An in-memory database on a virtual clock with one workflow, for testing workflow rules. It has
 * four partitions, so that the tasks and atomic groups of a run also go to other partitions.
 */
import { silentLogger } from "../../../src/base/logger.ts";
import {
  open,
  VirtualClock,
  workflow,
  type StepContext,
  type WorkflowContext,
  type WorkflowDefinition,
  type WorkflowFunction,
  type WorkflowWorker,
  type WorkflowWorkOptions,
} from "../../../src/index.ts";
import "../../support/values-on-disk.ts";

export async function workshop(definition: WorkflowDefinition = workflow("w")) {
  const clock = new VirtualClock();
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text) };
  const db = await open({ memory: true, clock, logger, partitions: 4 });
  const runs = db.workflows(definition);
  const errors: string[] = [];
  const onError = (error: unknown): void => void errors.push((error as Error).message);
  let worker: WorkflowWorker | undefined;
  return {
    clock,
    db,
    runs,
    errors,
    warnings,
    onError,
    /** The effects of steps, in order. */
    ran: [] as unknown[],
    /** Stops the current worker, and starts a new one if `code` is given. */
    async deploy(
      code?: WorkflowFunction,
      how: WorkflowWorkOptions & { as?: WorkflowDefinition } = {},
    ) {
      const { as = definition, ...options } = how;
      await worker?.stop();
      worker = code && db.workflows(as).work({ onError, ...options }, code);
      await clock.advance(0);
      return worker;
    },
    /** Advances the clock and returns the run "r". */
    async after(time: string | number = 0) {
      await clock.advance(time);
      return runs.get("r");
    },
    /** Starts the run "r", and returns it once it can make no more progress. */
    async start(input?: unknown) {
      await runs.start(input, { id: "r" });
      return this.after();
    },
    /** Follows the run "r". The list gets a line for each event, and `end` after the last. */
    follow(after = 0) {
      const lines: string[] = [];
      const read = async () => {
        for await (const { number, type, step, attempt, first, value, missed } of runs.events("r", {
          after,
        }))
          lines.push(
            `${number} ${type === "missed" ? `missed ${missed}` : `${step}/${attempt}/${first} ${type === "value" ? String(value) : type}`}`,
          );
      };
      read().then(
        () => lines.push("end"),
        (error: Error) => lines.push(error.message),
      );
      return lines;
    },
    /** Waits for `ms` of virtual time, to simulate a slow step. */
    pause: (ms: number) => new Promise<void>((resolve) => void clock.after(ms, resolve)),
    [Symbol.asyncDispose]: () => db.close(),
  };
}

export function failing(message: string): () => never {
  return () => {
    throw new Error(message);
  };
}

/** Runs a step that records its execution and its undo in `ran`. */
export function undoable(
  ctx: WorkflowContext,
  ran: unknown[],
  name: string,
  work: (step: StepContext) => unknown = () => {},
) {
  return ctx.step(name, (step) => (ran.push(name), work(step)), {
    undo: () => ran.push(`undo ${name}`),
  });
}

/** A step that hangs until its signal aborts. */
export function hanging({ signal }: StepContext): Promise<never> {
  return new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
}
