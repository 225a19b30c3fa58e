/** How `truba member remove` follows a removal through a cluster that changes under it. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { MemberRemoval, type RemovalParts } from "../../../src/cli/commands/member-removal.ts";
import { MemberWorld } from "../../server/member-world.ts";

async function remove(world: MemberWorld, name: string, parts: Partial<RemovalParts> = {}) {
  const steps: string[] = [];
  const endMs = world.time.monotonicMs() + 60_000;
  const removal = new MemberRemoval(
    { name, force: false },
    {
      address: "a:1",
      ask: (address, commands) => world.command(address, commands),
      pause: async () => {
        assert.ok(world.time.monotonicMs() < endMs, `it never ends: ${steps.join("; ")}`);
        await world.pass(200);
      },
      report: (step) => void steps.push(step),
      ...parts,
    },
  );
  await removal.run();
  return { steps, hasSuccessor: removal.hasSuccessor };
}

const isRequest = (commands: readonly (readonly string[])[]): boolean =>
  commands[0]?.[0] === "TRUBA.REMOVEMEMBER";

suite("following a removal", () => {
  test("goes on at other members when the contacted leader dies while it is removed", async () => {
    const world = await MemberWorld.of("a", "b", "c", "d");
    const { steps } = await remove(world, "a", {
      ask: async (address, commands) => {
        const replies = await world.command(address, commands);
        if (isRequest(commands)) world.kill("a");
        return replies;
      },
    });
    assert.match(steps.join("\n"), /votes.*\n.*dead-after/);
    assert.equal(new Set(steps).size, steps.length);
    await world.pass(500);
    assert.equal(world.names("d"), "bcd");
  });

  test("spares a node that has taken the name while an answer was lost", async () => {
    const world = await MemberWorld.of("a", "b", "c", "d");
    const { hasSuccessor } = await remove(world, "d", {
      ask: async (address, commands) => {
        const replies = await world.command(address, commands);
        if (!isRequest(commands)) return replies;
        await world.within(10_000, () => world.names("a") === "abc");
        await world.add("e", { name: "d" });
        throw new Error("the connection was closed");
      },
    });
    await world.pass(5_000);
    assert.deepEqual([world.names("a"), hasSuccessor], ["abcd", true]);
  });

  test("does not take the answer of another cluster for completion", async () => {
    const world = await MemberWorld.of("a", "b", "c", "d");
    await world.add("z", { founds: true });
    world.kill("d");
    let asked = 0;
    await remove(world, "d", {
      ask: (address, commands) =>
        world.command(++asked > 3 && address === "a:1" ? "z" : address, commands),
    });
    assert.equal(world.names("b"), "abc");
  });

  test("fails with the cluster's refusal, and gives up without a majority", async () => {
    const world = await MemberWorld.of("a", "b", "c");
    await assert.rejects(remove(world, "x"), /name is "x"; the members are a, b, c/);
    await assert.rejects(remove(world, "c"), /--force/);
    world.kill("b");
    world.kill("c");
    await assert.rejects(remove(world, "c"), /has not confirmed the removal of c: .*majority/);
  });
});
