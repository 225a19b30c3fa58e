/** The simulator of membership changes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { requireLogTurnover } from "../../simulator/cluster/checkers/log-turnover.ts";
import { runMemberSeed } from "../../simulator/members/member-run.ts";
import { MemberWorld } from "../../simulator/members/member-world.ts";
import { recoverOnto } from "../../simulator/members/recovery.ts";
import { must } from "../../src/base/assert.ts";

test("a seeded run with membership changes passes all checks", async () => {
  assert.equal((await runMemberSeed(1)).violation, undefined);
});

test("a recovered node that becomes the only member recycles its log segments", async () => {
  const world = new MemberWorld(1, { hosts: 1 });
  const host = world.host(0);
  host.start();
  assert.ok(await world.within(10_000, () => host.isReady));
  host.end("kill");
  await recoverOnto(world, [host]);
  host.start();
  assert.ok(await world.within(10_000, () => host.isReady));
  const nodes = () => [must(host.node)];
  await requireLogTurnover({ nodes, pass: (ms) => world.pass(ms) }, world.random);
});
