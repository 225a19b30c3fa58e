/** A follower confirms only durable entries that the leader's message covers (thesis 3.5, 5.1). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Raft } from "../../src/raft/raft.ts";
import { entryKinds } from "../../src/raft/vocabulary.ts";
import { Cores, messageOf, messageTypes, ledBy } from "./cores.ts";

/** Replica 3 has three durable entries of term 1, none of them committed. */
function withTail(): Cores {
  const cores = new Cores();
  const entries = [1, 2, 3].map((index) => ({
    index,
    term: 1,
    kind: entryKinds.normal,
    data: Buffer.from("old"),
  }));
  const message = messageOf({ type: messageTypes.append, from: 1, to: 3, term: 1, entries });
  cores.raft(3).step(message);
  cores.turn(3);
  cores.wire.splice(0);
  return cores;
}

/** Delivers an empty append after entry 1, with commit index 3. Only entry 1 is known to match. */
function appendAfterFirst(raft: Raft): void {
  const { append: type } = messageTypes;
  raft.step(messageOf({ type, from: 2, to: 3, term: 2, index: 1, logTerm: 1, commit: 3 }));
}

suite("raft: follower acknowledgements", () => {
  test("thesis 3.5: a follower acknowledges only what an append covers, not its own later entries", () => {
    const cores = withTail();
    appendAfterFirst(cores.raft(3));
    cores.turn(3);
    const answers = cores.wire.map(({ to, index, reject }) => ({ to, index, reject }));
    assert.deepEqual(answers, [{ to: 2, index: 1, reject: false }]);
  });

  test("thesis 3.5: a follower commits only what an append covers, not its own later entries", () => {
    const cores = withTail();
    appendAfterFirst(cores.raft(3));
    cores.turn(3);
    assert.equal(cores.raft(3).lastIndex, 3);
    assert.equal(cores.raft(3).committed, 1);
    assert.deepEqual(cores.texts(3), ["old"]);
  });

  test("P1: a follower acknowledges a checkpoint only once it is durable", () => {
    const cores = ledBy(1);
    const { term, configuration } = cores.raft(3);
    const snapshot = { index: 20, term, configuration, configurationIndex: 0 };
    cores.slow.add(3);
    cores.step("snapshot", { from: 1, to: 3, term, snapshot });
    cores.turn(3);
    assert.deepEqual(cores.wire, []);
    cores.sync(3);
    assert.deepEqual(
      cores.wire.map(({ type, to, index }) => ({ type, to, index })),
      [{ type: messageTypes.appendResponse, to: 1, index: 20 }],
    );
  });
});
