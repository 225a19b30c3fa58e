/**
 * P7: each kind of file suffers each kind of damage, in each situation. An operator then follows the
 * messages, and everything that was intact must survive. The output has the totals for each kind.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { maybeHeal, messagesOf, recoverAsAdvised } from "../../simulator/damage/advice.ts";
import { DamageWorld, damageLimits } from "../../simulator/damage/damage-world.ts";
import {
  type Damage,
  type DiskImage,
  applyDamage,
  damageKinds,
  fileKinds,
  imageOf,
  putFile,
} from "../../simulator/damage/damaged-files.ts";
import { intactItems } from "../../simulator/damage/intact-items.ts";
import { must } from "../../src/base/assert.ts";

const partitions = 3;

/** The first `running` hosts have survived, and the first `damaged` of them lose a different file. */
const situations = {
  "a single node": { hosts: 1, running: 1, damaged: 1 },
  "one member": { hosts: 3, running: 3, damaged: 1 },
  "the last survivor": { hosts: 3, running: 1, damaged: 1 },
  "each member": { hosts: 3, running: 3, damaged: 3 },
};

/** The disks of stopped nodes, and two earlier states of each, the newer one first. */
async function prepare(hosts: number) {
  const world = new DamageWorld(1, { hosts, partitions });
  const images = () => world.hosts.map(({ files }) => imageOf(files));
  const segment = () => must(world.host(0).node).wal.activeSegment;
  const history: DiskImage[][] = [];
  await world.fill();
  await world.write(55);
  history.unshift(images());
  await world.checkpoint();
  for (const first = segment(); segment() === first;) await world.write(1);
  await world.write(2);
  await world.checkpoint();
  history.unshift(images());
  for (const first = segment(); segment() === first;) await world.write(1);
  await world.write(3);
  history.unshift(images());
  await world.write(5);
  await world.pass(2_100);
  return { items: world.items, disks: images(), history, passedMs: world.time.monotonicMs() };
}

const prepared = new Map<number, Awaited<ReturnType<typeof prepare>>>();

/** The middle of a file, or of the middle one of its large values. */
function middleOf(bytes: Buffer): number {
  const values = [...bytes.toString("latin1").matchAll(/<\d+~{2000}/g)];
  return (values[values.length >> 2]?.index ?? (bytes.length >> 1) - 1_000) + 1_000;
}

async function play(
  { hosts, running, damaged }: (typeof situations)[keyof typeof situations],
  pathsOf: (image: DiskImage) => string[],
  kind: Damage["kind"],
) {
  if (!prepared.has(hosts)) prepared.set(hosts, await prepare(hosts));
  const { items, disks, history, passedMs } = must(prepared.get(hosts));
  const world = new DamageWorld(2, { hosts, partitions });
  const survivors = world.hosts.slice(0, running);
  world.items.push(...items);
  await world.time.advanceSettled(passedMs);
  const damagedDisks = survivors.map(({ files, number }) => {
    const before = must(disks[number]);
    for (const [path, bytes] of before) putFile(files, path, bytes);
    const paths = pathsOf(before);
    const path = must(paths[Math.floor((number * paths.length) / 3)], "there is such a file");
    const bytes = must(before.get(path));
    const offset = middleOf(bytes);
    // A file that is written only once is stale if it was copied while it was half written.
    const versions = history.flatMap((images) => images[number]?.get(path) ?? []);
    const earlier =
      versions.find((each) => !each.equals(bytes)) ?? Buffer.from(bytes).fill(0, offset);
    if (number < damaged) applyDamage(files, { path, kind, offset, earlier });
    return { before, after: imageOf(files) };
  });
  world.start(survivors);
  await world.pass(running < hosts ? 2_500 : 100);
  if (kind === "unreadable") {
    const { node } = world.host(0);
    const codes = node === undefined ? [] : [...(await world.read(node)).codes.values()];
    assert.ok(!codes.includes("DATADAMAGED"), "a read error is not damage");
    for (const host of survivors) host.files.clearFaults();
    for (const text of world.refusals.values())
      assert.match(text, /Check the disk, and start again/);
    world.start(survivors);
    await world.pass(100);
  }
  const readers = running === hosts && (await maybeHeal(world)) ? survivors : [];
  const results = readers.length === 0 ? [await recoverAsAdvised(world, survivors)] : [];
  for (const { node } of readers) results.push((await world.read(must(node))).readable);
  const saved = items.filter((item) => results.every((result) => result.includes(item)));
  const intact = intactItems(items, damagedDisks, true);
  const lost = intact.filter((item) => !saved.includes(item)).map(({ key }) => key);
  const problems =
    lost.length > 0 ? [`it loses ${lost.length} intact items, from ${lost[0]} on`] : [];
  if (readers.length === 0 && running === hosts && (damaged < hosts || kind === "unreadable"))
    problems.push("it needs a recovery");
  const messages = survivors.map((host) => messagesOf(world, host)).join("\n");
  return { all: items.length, intact: intact.length, saved: saved.length, problems, messages };
}

suite("P7: damage costs only what is damaged", () => {
  for (const [file, pathsOf] of Object.entries(fileKinds))
    for (const [name, situation] of Object.entries(situations))
      test(`${file}, on ${name}`, async (t) => {
        const [counts, failures]: [string[], string[]] = [[], []];
        for (const kind of damageKinds)
          await withLimits(damageLimits, () => play(situation, pathsOf, kind)).then(
            ({ all, intact, saved, problems, messages }) => {
              counts.push(`${kind} ${all}/${intact}/${saved}`);
              if (problems.length > 0)
                failures.push(`${kind}: ${problems.join("; ")}\n${messages}`);
            },
            (error: unknown) => failures.push(`${kind}: ${String(error)}`),
          );
        t.diagnostic(`items written/intact/saved: ${counts.join(", ")}`);
        if (failures.length > 0) assert.fail(failures.join("\n"));
      });
});
