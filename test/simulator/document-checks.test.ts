/** The simulator's document checks, run on correct and faulty hand-written histories. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { checkDocument } from "../../simulator/cluster/checkers/document-checks.ts";
import type { DocumentStory } from "../../simulator/cluster/checkers/document-checks.ts";
import type { DocumentAtEnd } from "../../simulator/cluster/checkers/document-end.ts";
import type { DocumentWrite } from "../../simulator/cluster/workloads/document-write.ts";
import type { DocumentStatus, PlacedTransaction } from "../../src/documents/vocabulary.ts";

const ok = { kind: "ok" } as const;

function placed(
  position: number,
  source: string,
  id: number,
  operations: PlacedTransaction["operations"],
  more: Partial<PlacedTransaction> = {},
): PlacedTransaction {
  const stamp = { ms: 1_000 + position, counter: 0 };
  const rest = { verdict: ok, final: true, kind: "patch" } as const;
  return { source, id, position, stamp, operations, ...rest, ...more };
}

function set(word: string): PlacedTransaction["operations"] {
  return [{ op: "add", path: "/k1", value: word }];
}

function end(host: number, history: readonly PlacedTransaction[], text: string): DocumentAtEnd {
  // The checks do not read the status.
  const status = {} as DocumentStatus;
  return { host, text, status, history };
}

function written(word: string, more: Partial<DocumentWrite> = {}): DocumentWrite {
  const operations = [{ op: "add", path: "/k1", value: word }];
  return {
    word,
    document: "notes",
    host: 0,
    disk: "1.0",
    operations,
    fate: "acknowledged",
    ...more,
  };
}

const history = [placed(1, "a", 1, set("w-1")), placed(2, "b", 1, set("w-2"))];
const text = '{"k1":"w-2"}';

/** A correct history of two writes on two nodes. */
function story(changes: Partial<DocumentStory> = {}): DocumentStory {
  return {
    name: "notes",
    ends: [end(0, history, text), end(1, history, text)],
    writes: [
      written("w-1", { source: "a", id: 1 }),
      written("w-2", { source: "b", id: 1, host: 1 }),
    ],
    plain: [],
    evicted: new Set(),
    finalsHold: true,
    isLost: () => false,
    ...changes,
  };
}

/** The same history on both nodes. */
function both(of: readonly PlacedTransaction[], document = text): readonly DocumentAtEnd[] {
  return [end(0, of, document), end(1, of, document)];
}

suite("the simulator's document checks", () => {
  test("accepts a correct document history", () => {
    checkDocument(story());
  });

  test("accepts a write with an unknown outcome whether it is present or not", () => {
    checkDocument(
      story({ writes: [written("w-1", { fate: "unknown" }), written("w-2", { fate: "open" })] }),
    );
    const unknown = written("w-9", { fate: "unknown" });
    checkDocument(story({ writes: [...story().writes, unknown] }));
  });

  test("I1: detects nodes with different orders", () => {
    const swapped = [placed(1, "b", 1, set("w-2")), placed(2, "a", 1, set("w-1"))];
    const ends = [end(0, history, text), end(1, swapped, '{"k1":"w-1"}')];
    assert.throws(() => checkDocument(story({ ends })), /I1: in notes there is #1 a:1/);
  });

  test("I1: detects nodes with different verdicts", () => {
    const rejected = { kind: "rejected", operation: 0, op: "add", path: "", reason: "", text: "" };
    const other = placed(2, "b", 1, set("w-2"), { verdict: { ...rejected, kind: "rejected" } });
    const ends = [end(0, history, text), end(1, [history[0] ?? other, other], text)];
    assert.throws(() => checkDocument(story({ ends })), /I1/);
  });

  test("I2: detects a gap in a source's Ids", () => {
    const gap = [placed(1, "a", 2, set("w-1")), placed(2, "b", 1, set("w-2"))];
    assert.throws(() => checkDocument(story({ ends: both(gap) })), /I2: a:2 appears/);
  });

  test("I3: detects positions that contradict the stamps", () => {
    const late = [placed(1, "a", 1, set("w-1"), { stamp: { ms: 9_000, counter: 0 } })];
    const ends = both([...late, ...history.slice(1)]);
    assert.throws(() => checkDocument(story({ ends })), /I3/);
  });

  test("P6: detects a document that differs from the fold of its history", () => {
    const ends = both(history, '{"k1":"w-1"}');
    assert.throws(() => checkDocument(story({ ends })), /P6: notes is/);
  });

  test("P6: detects a failing patch with the verdict ok", () => {
    const operations = [{ op: "replace", path: "/none", value: "w-1" }];
    const ends = both([placed(1, "a", 1, operations)], "{}");
    assert.throws(() => checkDocument(story({ ends })), /P6: #1 a:1/);
  });

  test("P1: detects a missing acknowledged write", () => {
    const lost = written("w-3", { source: "a", id: 2 });
    const writes = [...story().writes, lost];
    assert.throws(() => checkDocument(story({ writes })), /P1: acknowledged and not there: w-3/);
    checkDocument(story({ writes, isLost: () => true }));
  });

  test("P1: detects a different transaction under an acknowledged write's Id", () => {
    const writes = [written("w-1", { source: "b", id: 1 }), written("w-2", { fate: "unknown" })];
    assert.throws(() => checkDocument(story({ writes })), /P1: acknowledged and not there: w-1/);
  });

  test("I7: detects an Id that was assigned twice", () => {
    const writes = [...story().writes, written("w-3", { source: "a", id: 1 })];
    assert.throws(() => checkDocument(story({ writes })), /I7: two writes share one Id/);
  });

  test("P3: detects a duplicate write, but accepts one that was reissued after an eviction", () => {
    const again = [...history, placed(3, "c", 1, set("w-1"))];
    const ends = both(again, '{"k1":"w-1"}');
    assert.throws(() => checkDocument(story({ ends })), /P3: .* is there 2 times/);
    const out = both(
      [placed(1, "b", 1, set("w-2")), placed(2, "c", 1, set("w-1"))],
      '{"k1":"w-1"}',
    );
    checkDocument(story({ ends: out, evicted: new Set(["a"]) }));
  });

  test("detects a rejected write, or a write that no client sent, in the history", () => {
    const [, second] = story().writes;
    assert.ok(second !== undefined);
    const refused = [written("w-1", { fate: "failed" }), second];
    assert.throws(
      () => checkDocument(story({ writes: refused })),
      /w-1 .* failed.* but it is present/,
    );
    assert.throws(() => checkDocument(story({ writes: [second] })), /nobody wrote #1/);
  });

  test("I6: detects a final verdict that changed", () => {
    const rejection = { kind: "rejected", operation: 0, op: "add", path: "/k1" } as const;
    const finalVerdict = { ...rejection, reason: "missing", text: "" };
    const [, second] = story().writes;
    assert.ok(second !== undefined);
    const writes = [written("w-1", { source: "a", id: 1, finalVerdict }), second];
    assert.throws(() => checkDocument(story({ writes })), /I6/);
    checkDocument(story({ writes, finalsHold: false }));
  });

  test("detects a missing transaction of the plain peer", () => {
    const plain = ['[{"op":"add","path":"/k2","value":1}]'];
    const patches = story({ name: "default", plain });
    assert.throws(() => checkDocument(patches), /plain:1 is .* there is nothing/);
  });
});
