/** A workshop whose run "r" can be asked. */
import type { AskOptions, WorkflowContext, WorkflowDefinition } from "../../../../src/index.ts";
import { workshop } from "../workshop.ts";

export async function counter(definition?: WorkflowDefinition) {
  const shop = await workshop(definition);
  return {
    ...shop,
    /** Asks, and lets the run work. `outcome` becomes the answer, or the code of the error. */
    async ask(name: string, value?: unknown, options?: AskOptions) {
      const asked = { outcome: "waiting" as unknown, error: new Error("none") };
      shop.runs.ask("r", name, value, options).then(
        (answer) => (asked.outcome = answer),
        (error: Error & { code?: string }) =>
          Object.assign(asked, { error, outcome: error.code ?? error.message }),
      );
      await shop.clock.advance(0);
      return asked;
    },
    /** A step that takes a second, and then returns its value. */
    slow<Value>(ctx: WorkflowContext, value: Value) {
      return ctx.step("slow", () => shop.pause(1_000).then(() => (shop.ran.push(value), value)));
    },
  };
}
