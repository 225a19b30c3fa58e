/** Simple and joint quorums, checked against the published tables and the definition. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { committedIndex, voteResult } from "../../src/raft/quorum.ts";
import type { ReplicaId } from "../../src/raft/vocabulary.ts";
import { publishedFiles } from "../raft-scenarios/published-files.ts";
import { runFile } from "../raft-scenarios/quorum-tables.ts";
import { byRound } from "../support/round.ts";

const ids = fc.uniqueArray(fc.integer({ min: 1, max: 9 }), { maxLength: 9 });
const matches = fc.array(fc.option(fc.integer({ min: 0, max: 6 }), { nil: undefined }), {
  minLength: 10,
  maxLength: 10,
});
const votes = fc.array(fc.constantFrom(true, false, undefined), { minLength: 10, maxLength: 10 });

function isMajority(part: readonly ReplicaId[], whole: readonly ReplicaId[]): boolean {
  return whole.length === 0 || part.length * 2 > whole.length;
}

suite("quorums (thesis 3.6.2, 4.3)", () => {
  const { names, pathOf, skip } = publishedFiles("quorum");
  test("finds all four published quorum tables", { skip }, () => assert.equal(names.length, 4));
  for (const name of names) {
    test(`matches the published table ${name}`, () => {
      const { cases, failures } = runFile(pathOf(name));
      assert.deepEqual(failures, []);
      assert.ok(cases > 0);
    });
  }

  test("P1: an index is committed if and only if a majority of each voter set holds it", async () => {
    await fc.assert(
      fc.property(ids, ids, matches, (voters, outgoing, match) => {
        const committed = committedIndex(voters, outgoing, (id) => match[id]);
        // Applies the definition to every possible index.
        let expected = voters.length + outgoing.length === 0 ? Infinity : 0;
        for (let index = 1; index <= 6 && expected !== Infinity; index++) {
          const holders = (set: readonly ReplicaId[]): ReplicaId[] =>
            set.filter((id) => (match[id] ?? 0) >= index);
          if (!isMajority(holders(voters), voters)) continue;
          if (isMajority(holders(outgoing), outgoing)) expected = index;
        }
        assert.equal(committed, expected);
      }),
      { numRuns: byRound({ short: 300, long: 3_000 }) },
    );
  });

  test("an election is won by a majority of each set, and lost once that is impossible", async () => {
    await fc.assert(
      fc.property(ids, ids, votes, (voters, outgoing, vote) => {
        const result = voteResult(voters, outgoing, (id) => vote[id]);
        const wonIf = (open: boolean): boolean =>
          [voters, outgoing].every((set) =>
            isMajority(
              set.filter((id) => vote[id] ?? open),
              set,
            ),
          );
        const expected = wonIf(false) ? "won" : wonIf(true) ? "pending" : "lost";
        assert.equal(result, expected);
      }),
      { numRuns: byRound({ short: 300, long: 3_000 }) },
    );
  });

  test("raising a match index never lowers the commit index", async () => {
    await fc.assert(
      fc.property(
        ids,
        ids,
        matches,
        fc.integer({ min: 1, max: 9 }),
        (voters, outgoing, match, up) => {
          const before = committedIndex(voters, outgoing, (id) => match[id]);
          const after = committedIndex(voters, outgoing, (id) =>
            id === up ? (match[id] ?? 0) + 1 : match[id],
          );
          assert.ok(after >= before);
        },
      ),
    );
  });

  test("computes the commit index for 101 voters and for none", () => {
    const many = Array.from({ length: 101 }, (_, i) => i + 1);
    assert.equal(
      committedIndex(many, [], (id) => id),
      51,
    );
    assert.equal(
      committedIndex(many, [], () => 7),
      7,
    );
    assert.equal(
      committedIndex(many, [], () => undefined),
      0,
    );
    assert.equal(
      committedIndex([], [], () => 7),
      Infinity,
    );
  });
});
