/** The write that settles a task or session may fail after its handler has timed out. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { session } from "../../src/client/definitions.ts";
import type { Group } from "../../src/client/group.ts";
import type { Session } from "../../src/client/sessions/session.ts";
import type { Truba } from "../../src/client/truba.ts";
import { SpreadWorld } from "./spread-world.ts";

const full = { placement: "full" } as const;
const options = { timeout: 100, onError() {} };

/** Delays the client's requests beyond the handler's timeout. The connection survives. */
function stall(world: SpreadWorld): void {
  world.network.partition("client", "a");
  world.clock.after(300, () => world.network.healAll());
}

function abortedGroup(db: Truba, settle: (group: Group) => unknown): Promise<void> {
  return db.atomic((group) => {
    settle(group);
    group.queue("{t}missing").push("x");
  });
}

suite("work is delivered again if its last write fails after the handler's timeout", () => {
  test("a task's lease expires", () =>
    SpreadWorld.run(
      "a",
      async (world) => {
        const { db } = await world.connect("a");
        const jobs = db.queue("{t}jobs");
        const deliveries: number[] = [];
        await jobs.create();
        await jobs.push("x");
        jobs.work({ ...options, lease: "3s" }, async (task) => {
          if (deliveries.push(task.deliveries) > 1) return;
          stall(world);
          await abortedGroup(db, (group) => group.ack(task));
        });
        await world.pass(10_000);
        assert.deepEqual(deliveries, [1, 2]);
      },
      full,
    ));

  const lastWrites = {
    "an atomic group": (db: Truba, own: Session<never, unknown>) =>
      abortedGroup(db, (group) => group.session(own).delete()),
    "its own request": (_: Truba, own: Session<never, unknown>) =>
      own.delete({ requestId: "used" }),
  };
  for (const [name, write] of Object.entries(lastWrites))
    test(`a session's silence timeout expires after ${name}`, () =>
      SpreadWorld.run(
        "a",
        async (world) => {
          const { db } = await world.connect("a");
          const orders = db.sessions(session("orders", { silence: "3s" }));
          const repeats: number[] = [];
          await orders.create();
          await orders.start("x", { tag: "t" });
          orders.handle(options, async (own) => {
            if (repeats.push(own.repeats) > 1) return own.delete();
            await own.append("y", { requestId: "used" });
            stall(world);
            return write(db, own);
          });
          await world.pass(10_000);
          assert.deepEqual(repeats, [1, 2]);
        },
        full,
      ));
});
