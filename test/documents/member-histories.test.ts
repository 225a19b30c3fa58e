/** Random histories of a cluster's documents: restarts, restores, replacements and cut links. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pick } from "../../simulator/draws.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { freshSource } from "../../src/documents/source-name.ts";
import { assertSettled, type Machine, MemberWorld } from "./links/member-world.ts";
import { byRound } from "../support/round.ts";

const names = ["notes", "plans"];

/** `TRUBA_SEEDS=7-7` repeats one seed. */
const [firstSeed = 1, lastSeed = byRound({ short: 1, long: 3 })] =
  process.env["TRUBA_SEEDS"]?.split("-").map(Number) ?? [];

async function play(seed: number): Promise<void> {
  await using world = new MemberWorld();
  const random = new SeededRandom(seed);
  const machines: Machine[] = await world.three();
  const copies = new Map(machines.map((machine) => [machine, machine.copyOfFolder()]));
  /** Changes whose author still has the disk that they were written to. */
  let safe: { machine: Machine; name: string; key: string }[] = [];
  for (const name of names) await pick(random, machines).writeFinal(name, "first");
  for (let step = 0; step < 40; step++) {
    const machine = pick(random, machines);
    const other = pick(
      random,
      machines.filter((each) => each !== machine),
    );
    const event = pick(random, [
      "write",
      "write",
      "write",
      "cut",
      "heal",
      "restart",
      "restore",
      "replace",
    ]);
    if (event === "write") {
      const change = { machine, name: pick(random, names), key: `k${step}` };
      await machine.write(change.name, change.key);
      safe.push(change);
    } else if (event === "cut") world.network.cut(machine.address, other.address);
    else if (event === "heal") world.network.heal(machine.address, other.address);
    else {
      await machine.stop();
      const copy = machine.copyOfFolder();
      if (event !== "restart") safe = safe.filter((change) => change.machine !== machine);
      if (event === "restore") machine.files = copies.get(machine) ?? copy;
      copies.set(machine, event === "restore" ? machine.copyOfFolder() : copy);
      if (event === "replace") {
        const fresh = await world.join(freshSource(random, machine.source));
        machines[machines.indexOf(machine)] = fresh;
        world.roster.remove(machine);
      } else await machine.start();
    }
    await world.pass(pick(random, [0, 5, 150, 1_200]));
  }
  for (const one of machines)
    for (const other of machines) world.network.heal(one.address, other.address);
  await world.pass(45_000);
  for (const name of names) {
    await pick(random, machines).writeFinal(name, "last", 60_000);
    await world.pass(3_000);
    const keys = await pick(random, machines).keys(name);
    await assertSettled(machines, name, keys);
    const lost = safe.filter((change) => change.name === name && !keys.includes(change.key));
    assert.deepEqual(
      lost.map(({ key }) => key),
      [],
    );
  }
}

suite("random histories of members (D16, D18)", () => {
  for (let seed = firstSeed; seed <= lastSeed; seed++)
    test(`members reach one final history with every change whose disk survived: seed ${seed}`, () =>
      play(seed));
});
