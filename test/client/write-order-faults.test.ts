/** Numbered, overlapping writes go through seeded faults of a cluster. `SEED=n` repeats one seed. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { Truba } from "../../src/client/truba.ts";
import { growthRanks } from "../../src/machines/growth.ts";
import { errorOutcome } from "../../src/machines/outcome.ts";
import { LocalChannel } from "../../src/node/local-channel.ts";
import { NumberedWrites } from "../support/numbered-writes.ts";
import { byRound } from "../support/round.ts";
import { SpreadWorld } from "./spread-world.ts";

type Fault = (world: SpreadWorld, host: string, below: (end: number) => number) => Promise<void>;

const faults: Record<string, Fault> = {
  async cut(world, _host, below) {
    for (const host of world.hosts) {
      world.network.refuse(host, true);
      world.network.cut("client", host);
    }
    await world.pass(below(300));
    for (const host of world.hosts) world.network.refuse(host, false);
  },
  async lostResponses(world, _host, below) {
    for (const host of world.hosts) world.network.partitionOneWay(host, "client");
    await world.pass(below(100));
    for (const host of world.hosts) world.network.cut("client", host);
    world.network.healAll();
  },
  // The nodes refuse one write in ten, and accept the next ones on the same connection.
  async refusals(world, _host, below) {
    const nodes = world.hosts.map((host) => world.member(host).node);
    for (const code of ["LOADING", "OVERLOADED", "NOTLEADER"] as const) {
      const refusal = {
        outcome: errorOutcome(code, "for a moment"),
        get admits() {
          return below(10) === 0 ? growthRanks.none : growthRanks.data;
        },
      };
      for (const { partitions } of nodes) for (const each of partitions) each.setRefusal(refusal);
      for (let leftMs = 300; leftMs > 0; leftMs--) {
        const error = below(10) === 0 ? new TrubaError(code, "for a moment") : undefined;
        for (const { documents } of nodes) documents.refusal = error;
        await world.pass(1);
      }
    }
    for (const { partitions, documents } of nodes) {
      for (const partition of partitions) partition.setRefusal(undefined);
      documents.refusal = undefined;
    }
  },
  stop: (world, host, below) => world.restart(host, "stop", below(1_000)),
  kill: (world, host, below) => world.restart(host, "kill", below(2_000)),
  async isolation(world, host, below) {
    world.cutOff(host);
    await world.pass(1_000 + below(4_000));
    world.network.healAll();
  },
};

const setups = [
  { where: "a server", hosts: "a", placement: "full", isEmbedded: false },
  { where: "a cluster", hosts: "abc", placement: "full", isEmbedded: false },
  {
    where: "a gateway of a spread cluster",
    hosts: "abcde",
    placement: "spread",
    isEmbedded: false,
  },
  {
    where: "the leaders of a spread cluster",
    hosts: "abcde",
    placement: "spread",
    isEmbedded: false,
  },
  { where: "a member's own process", hosts: "abcde", placement: "spread", isEmbedded: true },
] as const;

const given = process.env["SEED"];
const seeds = given
  ? [Number(given)]
  : Array.from({ length: byRound({ short: 1, long: 20 }) }, (_, at) => at + 1);

suite("P11: every target sees rising numbers", () => {
  for (const { where, hosts, placement, isEmbedded } of setups)
    for (const seed of seeds)
      test(`through the faults of ${where}, seed ${seed}`, () =>
        SpreadWorld.run(
          hosts,
          async (world) => {
            const random = new SeededRandom(seed);
            const below = (end: number): number => random.u32() % end;
            const db = isEmbedded
              ? new Truba(
                  new LocalChannel(world.member("a").node, world.clock, async () => {}),
                  world,
                )
              : (await world.connect("a", { discover: !where.includes("gateway") })).db;
            // The simulated nodes do not share their documents.
            const staysOnNode = hosts.length === 1 || isEmbedded || where.includes("gateway");
            const writes = await new NumberedWrites(db, staysOnNode ? /^$/ : /patch/).prepare();
            const victims = isEmbedded ? hosts.slice(1) : hosts;
            const end = new AbortController();
            const load = (async () => {
              while (!end.signal.aborted) {
                for (let left = below(4); left > 0 && writes.pendingCount < 200; left--)
                  void writes.call(below(1_000));
                await world.pass(below(10) === 0 ? below(300) : below(3));
              }
            })();
            for (const [, fault] of Object.values(faults)
              .map((each) => [random.u32(), each] as const)
              .sort(([a], [b]) => a - b)) {
              await world.pass(200);
              await fault(world, must(victims[below(victims.length)]), below);
              await world.pass(1_500);
            }
            end.abort();
            await load;
            await writes.assertOrdered();
            assert.ok(writes.callsCount > 500, `${writes.callsCount} calls`);
            assert.ok(writes.rejections.length < writes.callsCount / 20, writes.rejections.join());
          },
          { placement },
        ));
});
