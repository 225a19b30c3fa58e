/** A worker of question-rounds.ts, on the built library. Its argument is a directory. */
import { loadLibrary } from "../../support/build.ts";

const truba = await loadLibrary();
const db = await truba.open(String(process.argv[2]), { shared: true, partitions: 4 });

function onError(error: unknown, run: unknown): void {
  // An error without a run has stopped the worker.
  if (run === undefined) throw error;
}

db.workflows(truba.workflow("desk", { silence: "5s" })).work(
  { onError },
  async (ctx, count: number) => {
    for (let left = 25; left > 0; left--)
      await ctx.answer("ticket", async (guest: string) => {
        const ticket = `${++count} ${guest}`;
        await ctx.atomic("print", (group) => group.queue("tickets").push(ticket));
        return ticket;
      });
    return ctx.restart(count);
  },
);
console.log("ready");
