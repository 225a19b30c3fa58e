/**
 * Random histories: the same transactions give the same order, verdicts and document (P6, I1 to
 * I10).
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { expected, World } from "./replica-world.ts";
import type { WorldOptions } from "./replica-world.ts";
import { sameEverywhere } from "./replica-invariants.ts";
import { byRound } from "../../support/round.ts";

/** `SEED=n` runs a single history; `HISTORIES=n` sets the number of histories of each kind. */
const seedGiven = process.env["SEED"];
const histories = Number(process.env["HISTORIES"] ?? byRound({ short: 2, long: 25 }));
const defaults = { nodes: 3, plain: 1, steps: 60, lenient: false, known: false };

suite("random histories of replicas (P6)", () => {
  kind("when all members know each other", { plain: 0, known: true });
  kind("with plain peers in a lenient document", { plain: 2, lenient: true, known: true });
  kind("when writers discover each other late", { nodes: 4 });
  kind("with a short undo tail", { nodes: 2, lenient: true, known: true, maxTail: 5 });
  kind("when a member is evicted and returns", { evicted: 1 });
  kind("when two of five members are evicted and return", {
    nodes: 5,
    steps: 80,
    lenient: true,
    evicted: 2,
    maxTail: 20,
  });
  kind("with five nodes and two plain peers", { nodes: 5, plain: 2, steps: 80, known: true });
});

function kind(title: string, options: Partial<WorldOptions>): void {
  test(`D7, D8: replicas converge ${title}`, () => {
    const seeds =
      seedGiven === undefined
        ? Array.from({ length: histories }, (_, at) => at + 1)
        : [Number(seedGiven)];
    for (const seed of seeds) {
      try {
        runOne({ ...defaults, ...options, seed });
      } catch (error) {
        throw new Error(`history ${seed} of "${title}": ${(error as Error).message}`, {
          cause: error,
        });
      }
    }
  });
}

function runOne(options: WorldOptions): void {
  const world = new World(options);
  world.run();
  world.heal();
  for (const node of world.nodes) node.look(true);
  const replicas = world.nodes.map(({ replica }) => replica);
  sameEverywhere(replicas);
  const [first] = world.nodes;
  assert.ok(first !== undefined);
  const valid = first.stored.filter(
    ({ source, id }) => id <= (first.replica.cutOf(source) ?? Infinity),
  );
  const model = expected(valid, options.lenient);
  assert.equal(first.replica.text(), model.text, "the document matches the reference model");
  // Trimmed transactions at the start of the order are not in memory, so they are skipped.
  const order = first.replica
    .placed(first.replica.firstPlaced, Infinity)
    .map(
      ({ source, id, verdict }) =>
        `${source}:${id} ${verdict.kind === "ok" ? "ok" : `${verdict.reason}@${verdict.operation}`}`,
    );
  assert.deepEqual(order, model.order.slice(first.replica.firstPlaced - 1));
  for (const { replica, late } of world.nodes) {
    assert.equal(
      replica.final,
      replica.transactions,
      "I10: after a full exchange all transactions are final, including plain ones",
    );
    if (options.known)
      assert.equal(late, 0, "I6: nothing arrives at or before the frontier of known members");
  }
}
