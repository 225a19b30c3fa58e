/** Replicas whose states differ (P5): only the replica that is wrong stops. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { OperationReader, OperationWriter, operationCodes } from "../../src/machines/operation.ts";
import { DigestCheck, type NotedDigest } from "../../src/partition/digest-check.ts";

/** Replicas that apply a shared log with only digest operations. The first replica leads. */
class Replicas {
  readonly #checks: DigestCheck[];
  readonly #digests: number[];
  readonly #log: { from: number; bytes: Buffer }[] = [];
  /** The nodes that have stopped, with their errors. */
  readonly gone = new Map<number, string>();
  disputes = 0;

  constructor(digests: number[]) {
    this.#digests = digests;
    this.#checks = digests.map(
      (_, index) => new DigestCheck(index + 1, this.#onDispute(index), (node) => `n${node}`),
    );
  }

  compare(): void {
    for (let round = 1; round <= 2; round++) {
      this.#write(1, (writer) => this.#checks[0]?.encode(writer));
      this.#applyAll(round * limits.digestEveryOperations);
    }
  }

  #onDispute(index: number): (own: NotedDigest) => void {
    return ({ number, digest }) => {
      this.disputes++;
      this.#write(index + 1, (writer) => {
        writer.begin(operationCodes.digestSaid, undefined);
        writer.f64(number);
        writer.f64(digest);
        writer.end();
      });
    };
  }

  #write(from: number, write: (writer: OperationWriter) => void): void {
    const writer = new OperationWriter();
    write(writer);
    this.#log.push({ from, bytes: writer.take() });
  }

  #applyAll(number: number): void {
    for (let next = this.#log.shift(); next !== undefined; next = this.#log.shift()) {
      const { from, bytes } = next;
      for (const [index, check] of this.#checks.entries()) {
        const node = index + 1;
        if (this.gone.has(node)) continue;
        const reader = new OperationReader();
        reader.open(bytes, 0);
        const said = { node: from, replicas: this.#checks.length };
        try {
          if (reader.code === operationCodes.digestSaid) check.applyReport(reader, said);
          else check.apply(reader, said, { number, digest: this.#digests[index] ?? 0 });
        } catch (error) {
          this.gone.set(node, String(error));
        }
      }
    }
  }
}

suite("replicas whose states differ (P5)", () => {
  for (const [name, digests, gone] of [
    ["all digests are equal", [5, 5, 5], []],
    ["a follower differs", [5, 5, 6], [3]],
    ["the leader differs", [6, 5, 5], [1]],
    ["the only two replicas disagree", [5, 6], []],
    ["all three replicas differ", [5, 6, 7], []],
    ["two of five are wrong in the same way", [6, 6, 5, 5, 5], [1, 2]],
  ] as const)
    test(`a digest check stops ${gone.length === 0 ? "no replica" : `replica ${gone.join(" and ")}`} when ${name}`, () => {
      const replicas = new Replicas([...digests]);
      replicas.compare();
      assert.deepEqual(
        [...replicas.gone.keys()].toSorted((a, b) => a - b),
        gone,
      );
      assert.equal(replicas.disputes > 0, new Set(digests).size > 1);
    });

  test("the error names the other node", () => {
    const replicas = new Replicas([5, 5, 6]);
    replicas.compare();
    assert.match(replicas.gone.get(3) ?? "", /has digest 6; node n2 found 5/);
  });

  test("a replica that contradicts its own earlier digest stops immediately, even when alone", () => {
    const replicas = new Replicas([5]);
    replicas.compare();
    assert.equal(replicas.gone.size, 0);
    const check = new DigestCheck(1, () => {});
    const writer = new OperationWriter();
    check.noted = { number: 7, digest: 8 };
    check.encode(writer);
    check.noted = { number: 7, digest: 9 };
    const reader = new OperationReader();
    reader.open(writer.take(), 0);
    const from = { node: 1, replicas: 1 };
    assert.throws(() => check.apply(reader, from, { number: 9, digest: 1 }), {
      code: "DATADAMAGED",
    });
  });
});
