/** The shop pays its growers with a map. Every second payout fails for a few, until it is retried. */
import { FatalError } from "../../index.ts";
import { payout } from "./definitions.ts";
import type { Shop } from "./services.ts";

const growers = Array.from({ length: 40 }, (_, at) => `grower-${at + 1}`);

export async function startPayout({ db, services }: Shop, count: number): Promise<void> {
  const { id } = await db.workflows(payout).start(growers);
  for (const grower of count % 2 === 0 ? ["grower-7", "grower-19", "grower-33"] : [])
    services.fail(`pay ${grower} ${id}`, 1, new FatalError("the bank has frozen this account"));
}

export function payGrowers({ db, services }: Shop) {
  return db.workflows(payout).work({ onError: () => {} }, async (run, names) => {
    await run.map("pay", names, { concurrency: 4, key: (name) => name }, (ctx, name) =>
      ctx.step("transfer", (step) => services.call(`pay ${name} ${run.id}`, 800, step), {
        undo: (_, step) => services.call(`recall ${name} ${run.id}`, 200, step),
      }),
    );
    return `paid ${names.length} growers`;
  });
}
