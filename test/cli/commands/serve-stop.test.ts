/** The graceful stop of `truba serve`, on real nodes with a virtual clock and no ports. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { type ServingNode, stopGracefully } from "../../../src/cli/commands/serve.ts";
import { type Machine, Machines, threeNodes } from "../../cluster/machines.ts";

/** Returns for how long the client port was still open after the node began to refuse changes. */
async function lingerOf(world: Machines, { node, clock }: Machine): Promise<number> {
  let refusesSinceMs: number | undefined;
  let lingerMs: number | undefined;
  const waitFor = (): void => {
    if (node.documents.refusal !== undefined) refusesSinceMs ??= clock.monotonicMs();
  };
  const close = async (): Promise<void> => {
    lingerMs = clock.monotonicMs() - (refusesSinceMs ?? clock.monotonicMs());
  };
  const idle = { stop: async () => {} };
  const parts = { node, clock, port: { ...idle, close }, links: idle, deliveries: idle };
  const running = { ...parts, graceMs: 15_000, failed: false } as unknown as ServingNode;
  const stopped = stopGracefully(running, silentLogger, { waitFor, remainingMs: () => 30_000 });
  assert.equal(await world.time.drive(stopped), 0);
  return must(lingerMs);
}

suite("the graceful stop of a server", () => {
  test("a member refuses requests on open connections for a while, so that clients can move", async () => {
    const { world, c } = await threeNodes();
    const lingerMs = await lingerOf(world, c);
    assert.ok(lingerMs >= limits.stopLingerMs, `the port closed after ${lingerMs} virtual ms`);
  });

  test("a standalone node closes its port at once, because its clients have no other node", async () => {
    const world = new Machines();
    assert.equal(await lingerOf(world, await world.machine("a").start()), 0);
  });
});
