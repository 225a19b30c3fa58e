import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { OperationReader, OperationWriter } from "../../src/machines/operation.ts";
import {
  Holdings,
  type Owner,
  detached,
  isDetached,
  ownerBytes,
  readOwner,
  writeOwner,
} from "../../src/machines/owner.ts";
import { HeapMeter } from "../../src/state/heap-meter.ts";
import { forSeeds } from "../state/draws.ts";
import { byRound } from "../support/round.ts";

suite("owners", () => {
  test("an owner takes 24 bytes and round-trips up to the largest safe integer", () => {
    const most = Number.MAX_SAFE_INTEGER;
    for (const each of [
      detached,
      { node: 1, incarnation: 2, connection: 3 },
      { node: most, incarnation: most, connection: most },
    ]) {
      const writer = new OperationWriter();
      writer.begin(4, undefined);
      writeOwner(writer, each);
      writer.u8(7);
      writer.end();
      const reader = new OperationReader();
      reader.open(writer.take(), 0);
      assert.deepEqual(readOwner(reader), each);
      assert.equal(reader.at - reader.bodyStart, ownerBytes);
      assert.equal(reader.u8(), 7);
    }
  });

  test("an owner is detached only if it has no connection", () => {
    assert.equal(isDetached(detached), true);
    assert.equal(isDetached({ node: 0, incarnation: 0, connection: 1 }), false);
    assert.equal(isDetached({ node: 1, incarnation: 1, connection: 0 }), true);
  });
});

function owner(node: number, incarnation: number, connection: number): Owner {
  return { node, incarnation, connection };
}

suite("Holdings", () => {
  test("Holdings matches a plain list under random additions and removals", () => {
    forSeeds(1, byRound({ short: 5, long: 30 }), (draws) => {
      const holdings = new Holdings(new HeapMeter());
      let held: { owner: Owner; number: number }[] = [];
      for (let i = 0; i < 200; i++) {
        const by = owner(1 + draws.below(3), 1 + draws.below(3), 1 + draws.below(3));
        const known = held[draws.below(Math.max(1, held.length))];
        if (known !== undefined && draws.oneIn(2)) {
          holdings.remove(known.owner, known.number);
          held = held.filter((each) => each !== known);
        } else {
          const number = draws.below(1_000) * 1_000 + i;
          holdings.add(by, number);
          // Removal has no effect for an owner that holds nothing.
          holdings.remove(owner(9, by.incarnation, by.connection), number);
          holdings.remove(owner(by.node, by.incarnation, 9), number);
          held.push({ owner: by, number });
        }
        const count = draws.below(10);
        const numbers = (keep: (each: Owner) => boolean): number[] =>
          held
            .filter((each) => keep(each.owner))
            .map(({ number }) => number)
            .sort((a, b) => a - b)
            .slice(0, count);
        assert.deepEqual(
          holdings.of(by, count),
          numbers(
            (each) =>
              each.node === by.node &&
              each.incarnation === by.incarnation &&
              each.connection === by.connection,
          ),
        );
        assert.deepEqual(
          holdings.ofOtherIncarnations(by.node, by.incarnation, count),
          numbers((each) => each.node === by.node && each.incarnation !== by.incarnation),
        );
      }
    });
  });
});
