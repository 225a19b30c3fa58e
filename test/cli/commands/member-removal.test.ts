/** How `truba member remove` tracks a removal while the cluster changes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { MemberRemoval, type RemovalParts } from "../../../src/cli/commands/member-removal.ts";
import { MemberWorld } from "../../server/member-world.ts";

/** Like `askNode`, whose connection uses RESP3. */
async function ask(world: MemberWorld, address: string, commands: readonly (readonly string[])[]) {
  return (await world.command(address, [["HELLO", "3"], ...commands])).slice(1);
}

async function remove(world: MemberWorld, name: string, parts: Partial<RemovalParts> = {}) {
  const steps: string[] = [];
  const endMs = world.time.monotonicMs() + 60_000;
  const removal = new MemberRemoval(
    { name, force: false },
    {
      address: "a:1",
      ask: (address, commands) => ask(world, address, commands),
      pause: async () => {
        assert.ok(
          world.time.monotonicMs() < endMs,
          `the removal did not finish: ${steps.join("; ")}`,
        );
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

suite("tracking the removal of a member", () => {
  test("a removal continues at other members when the contacted leader dies", async () => {
    const world = await MemberWorld.of("a", "b", "c", "d");
    const { steps } = await remove(world, "a", {
      ask: async (address, commands) => {
        const replies = await ask(world, address, commands);
        if (isRequest(commands)) world.kill("a");
        return replies;
      },
    });
    assert.match(steps.join("\n"), /votes.*\n.*dead-after/);
    assert.equal(new Set(steps).size, steps.length);
    await world.pass(500);
    assert.equal(world.names("d"), "bcd");
  });

  test("a retry after a lost response does not remove a new node with the same name", async () => {
    const world = await MemberWorld.of("a", "b", "c", "d");
    const { hasSuccessor } = await remove(world, "d", {
      ask: async (address, commands) => {
        const replies = await ask(world, address, commands);
        if (!isRequest(commands)) return replies;
        await world.within(10_000, () => world.names("a") === "abc");
        await world.add("e", { name: "d" });
        throw new Error("the connection was closed");
      },
    });
    await world.pass(5_000);
    assert.deepEqual([world.names("a"), hasSuccessor], ["abcd", true]);
  });

  test("a response from another cluster does not count as a completed removal", async () => {
    const world = await MemberWorld.of("a", "b", "c", "d");
    await world.add("z", { founds: true });
    world.kill("d");
    let asked = 0;
    await remove(world, "d", {
      ask: (address, commands) =>
        ask(world, ++asked > 3 && address === "a:1" ? "z" : address, commands),
    });
    assert.equal(world.names("b"), "abc");
  });

  test("a removal fails with the cluster's error, or gives up when there is no majority", async () => {
    const world = await MemberWorld.of("a", "b", "c");
    await assert.rejects(remove(world, "x"), /no member is named "x"; the members are a, b, c/);
    await assert.rejects(remove(world, "c"), /--force/);
    world.kill("b");
    world.kill("c");
    await assert.rejects(remove(world, "c"), /has not confirmed the removal of c: .*majority/);
  });
});
