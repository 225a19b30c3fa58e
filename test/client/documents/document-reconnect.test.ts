/** Documents over broken connections: subscriptions resume, and no change is applied twice. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import { chance, randomBelow } from "../../../src/base/random.ts";
import type { Json } from "../../../src/base/json.ts";
import { canonicalText } from "../../../src/patch/canonical.ts";
import { until } from "../../support/checks.ts";
import { documentWorld } from "./document-ways.ts";
import { simulatedPair } from "../simulated-pair.ts";

suite("documents over RESP, when connections break", () => {
  for (const seed of [1, 2, 3, 4, 5]) {
    test(`P3, P7: no patch is applied twice, and a lost response yields UNKNOWNOUTCOME (seed ${seed})`, async () => {
      await using pair = await simulatedPair(seed);
      const { db, clock, random, cut } = pair;
      const doc = db.document("default");
      await clock.drive(doc.put({ list: [] }));
      const told = new Map<number, string>();
      const patches: Promise<void>[] = [];
      for (let n = 0; n < 150; n++) {
        const patch = doc.patch([{ op: "add", path: "/list/-", value: n }]);
        patches.push(
          patch.then(
            () => void told.set(n, "made"),
            (error: unknown) => void told.set(n, error instanceof TrubaError ? error.code : "?"),
          ),
        );
        if (chance(random, 0.2)) await clock.advanceSettled(randomBelow(random, 3));
        if (chance(random, 0.08)) cut();
      }
      await clock.drive(Promise.all(patches), { maxMs: 600_000 });
      const { value } = await clock.drive(doc.get());
      const list = (value as { list: readonly number[] }).list;
      assert.equal(new Set(list).size, list.length, `twice: ${list.join()}`);
      for (const [n, what] of told) {
        assert.match(what, /^(made|UNKNOWNOUTCOME)$/);
        if (what === "made") assert.ok(list.includes(n), `${n} was answered and is lost`);
      }
      const lost = [...told.values()].filter((what) => what === "UNKNOWNOUTCOME").length;
      assert.ok(lost > 0 && lost < 150, `${lost} answers were lost`);
    });

    test(`a subscription resumes after each disconnect and ends at the node's value (seed ${seed})`, async () => {
      await using pair = await simulatedPair(seed + 100);
      const { db, clock, random, cut } = pair;
      const doc = db.document("default");
      let last: Json = null;
      let snapshots = 0;
      const following = (async () => {
        for await (const { kind, value } of doc.subscribe()) {
          if (kind === "snapshot") snapshots++;
          last = structuredClone(value);
          if ((value as { end?: boolean }).end === true) break;
        }
      })();
      for (let n = 0; n < 100; n++) {
        const path = `/${randomBelow(random, 10)}`;
        await clock.drive(
          doc.patch([{ op: "add", path, value: n }]).catch(() => {}),
          { maxMs: 60_000 },
        );
        if (n < 95 && chance(random, 0.2)) cut();
      }
      await clock.drive(doc.patch([{ op: "add", path: "/end", value: true }]), { maxMs: 60_000 });
      await clock.drive(following, { maxMs: 60_000 });
      assert.ok(snapshots > 1, `${snapshots} snapshots`);
      assert.equal(canonicalText(last), canonicalText((await clock.drive(doc.get())).value));
    });
  }
});

test("after an outage, a subscription gets the changes that it missed as a snapshot", async () => {
  await using world = await documentWorld("over RESP");
  const doc = world.db.document("default");
  const subscription = doc.subscribe();
  await subscription.next();
  await world.node.cut();
  await world.documents.put("default", '{"while":"away"}');
  const following = subscription.next();
  await world.node.listen();
  const { kind, value } = must((await following).value);
  assert.deepEqual([kind, value], ["snapshot", { while: "away" }]);
  await subscription.return();
});

test(
  "a put with until: final resolves after reconnecting if it became final in the outage",
  { timeout: 600_000 },
  async () => {
    await using world = await documentWorld("over RESP");
    world.documents.expect(1);
    const doc = world.db.document("default");
    const waiting = doc.put(1, { until: "final" });
    await until(() => world.watching() === 1, "it waits");
    await world.node.cut();
    world.documents.expect(0);
    await until(async () => (await world.documents.read("default")).final === 1, "it is final");
    await world.node.listen();
    assert.equal((await waiting).final, true);
  },
);
