/** The checkers of records against scripted histories, good and bad. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { RecordChecks } from "../../simulator/cluster/checkers/record-checks.ts";
import {
  Story,
  a,
  b,
  created,
  get,
  nothing,
  remove,
  set,
  status,
  updated,
  value,
} from "./record-story.ts";
import { testFault } from "./state-story.ts";

const notLinearizable = /^P2: .* is not linearizable/;

/** Adds a test that the story passes. The test runs later, so the caller can add the steps. */
function accepts(title: string, story = new Story()) {
  test(`nothing is found in ${title}`, () => assert.equal(story.check().undecided, 0));
  return story;
}

const finds = (title: string, fault: RegExp) => testFault(title, fault, new Story());

suite("the checkers of records (P1, P2, P3), on what is right", () => {
  accepts("writes, reads and deletes one after the other")
    .did(set(a, 1), created(1))
    .did(set(a, 2), updated(2))
    .read(a, value(2, 2))
    .did(remove(a), status("deleted", 2))
    .read(a, nothing)
    .did(remove(a), status("missing", 0))
    .did(set(a, 3), created(6))
    .end(a, value(3, 6));
  accepts("conditions that hold and that do not")
    .did(set(a, 1, { condition: "xx" }), status("notfound", 0))
    .did(set(a, 2, { condition: "nx" }), created(2))
    .did(set(a, 3, { condition: "nx" }), status("exists", 2))
    .did(set(a, 4, { condition: "version", version: 7 }), status("conflict", 2))
    .did(set(a, 5, { condition: "version", version: 2 }), updated(5))
    .did(remove(a, 9), status("conflict", 5))
    .did(remove(a, 5), status("deleted", 5))
    .end(a, nothing);
  accepts("an unknown write that is read later, and one that is never")
    .lost([set(a, 1)])
    .read(a, nothing)
    .lost([set(a, 2)])
    .read(a, value(1, 3))
    .end(a, value(1, 3));
  accepts("an unknown write that only the answer to another one tells of")
    .lost([set(a, 1)])
    .did(set(a, 2), updated(5))
    .end(a, value(2, 5));
  accepts("a group of which a local read tells")
    .lost([set(a, 1), remove(b), set(b, 2)])
    .local(b, value(2, 6))
    .read(a, value(1, 4))
    .end(a, value(1, 4))
    .end(b, value(2, 6));
  accepts("a record that expires, and is written anew")
    .did(set(a, 1, { expires: true }), created(1))
    .read(a, value(1, 1))
    .read(a, nothing)
    .did(set(a, 2, { condition: "nx", expires: true }), created(3))
    .end(a, nothing);
  accepts("groups that abort, on a condition of their own making too")
    .did(set(a, 1), created(1))
    .aborted([set(b, 2), set(a, 3, { condition: "nx" })], 1, "EXISTS")
    .aborted([remove(a), set(a, 4, { condition: "xx" })], 1, "NOTFOUND")
    .end(a, value(1, 1))
    .end(b, nothing);
  accepts("a group that reads what it writes")
    .did(set(a, 1), created(1))
    .group(
      [get(a), set(a, 2), get(a), set(b, 3)],
      [value(1, 1), updated(4), value(2, 4), created(6)],
    )
    .end(a, value(2, 4));
  accepts("one request, answered twice alike")
    .repeated(set(a, 1), [created(1), created(1)])
    .end(a, value(1, 1));
  accepts("local reads that are old")
    .did(set(a, 1), created(1))
    .did(set(a, 2), updated(2))
    .local(a, value(1, 1));
});

suite("the checkers of records (P1, P2, P3), on what is wrong", () => {
  finds("a stale read", notLinearizable)
    .did(set(a, 1), created(1))
    .did(set(a, 2), updated(2))
    .read(a, value(1, 1));
  finds("a record that is missing though nobody deleted it", notLinearizable)
    .did(set(a, 1), created(1))
    .read(a, nothing);
  finds("a record that comes back after it had expired", notLinearizable)
    .did(set(a, 1, { expires: true }), created(1))
    .read(a, nothing)
    .read(a, value(1, 1));
  finds("an answer that says updated where there was no record", notLinearizable).did(
    set(a, 1),
    updated(1),
  );
  finds("a condition that held and is refused", notLinearizable)
    .did(set(a, 1), created(1))
    .did(set(a, 2, { condition: "version", version: 1 }), status("conflict", 1));
  finds("two that compared one version and both wrote", notLinearizable)
    .did(set(a, 1), created(1))
    .did(set(a, 2, { condition: "version", version: 1 }), updated(2))
    .did(set(a, 3, { condition: "version", version: 1 }), updated(3))
    .since(3);
  finds(
    "a lost update: the last acknowledged write is not there at the end",
    /^P1: lost update|^P2: .* is not linearizable/,
  )
    .did(set(a, 1), created(1))
    .did(set(a, 2), updated(2))
    .end(a, value(1, 1));
  finds("a double effect: an unknown write is read with two versions", /^P3: double effect/)
    .lost([set(a, 1)])
    .read(a, value(1, 1))
    .did(set(a, 2), updated(2))
    .read(a, value(1, 3));
  finds(
    "a double effect: a request is answered with two versions",
    /^P3: two answers to one request/,
  ).repeated(set(a, 1), [created(1), updated(2)]);
  finds("a double effect: a delete that is repeated deletes what came after it", notLinearizable)
    .did(set(a, 1), created(1))
    .did(remove(a), status("deleted", 1), { requestId: "id-1", attempts: 2 })
    .did(set(a, 2), created(3))
    .read(a, nothing);
  finds("half a group: one write is there and the other is not", notLinearizable)
    .lost([set(a, 1), set(b, 2)])
    .read(a, value(1, 1))
    .read(b, nothing);
  finds("half a group: its writes do not have versions in a row", /^P2: half group/).group(
    [set(a, 1), set(b, 2)],
    [created(1), created(5)],
  );
  finds("a torn group: it reads of two keys what was never so at one moment", /^P2: torn group/)
    .did(set(a, 1), created(1))
    .did(set(b, 2), created(2))
    .did(set(a, 3), updated(3))
    .did(set(b, 4), updated(4))
    .group([get(a), get(b)], [value(1, 1), value(4, 4)])
    .since(1);
  finds("a group that aborts for no reason", notLinearizable).aborted(
    [set(a, 1), set(b, 2, { condition: "nx" })],
    1,
    "EXISTS",
  );
  finds("a phantom value that nobody wrote", /^P1: phantom value.*nobody wrote/).read(
    a,
    value(77, 1),
  );
  finds("a phantom value: bytes that were damaged", /^P1: phantom value.*nobody wrote/)
    .did(set(a, 1), created(1))
    .read(a, value(undefined, 1));
  finds("a phantom value that was refused", /^P1: phantom value.*refused/)
    .refused(set(a, 1))
    .read(a, value(1, 1));
  finds("a phantom value of a group that aborted", /^P1: phantom value.*refused/)
    .did(set(b, 1), created(1))
    .aborted([set(a, 2), set(b, 3, { condition: "nx" })], 1, "EXISTS")
    .local(a, value(2, 3));
  finds("a value that is read before it is written", /^P1: phantom value.*later/)
    .local(a, value(1, 1))
    .did(set(a, 1), created(1));
  finds("a value under another key than it was written to", /^P1: phantom value.*written to/)
    .did(set(a, 1), created(1))
    .read(b, value(1, 1));
  finds(
    "reordered writes: one has a lower version than one that was answered before it was asked for",
    /^P2: reordered/,
  )
    .did(set(a, 1), created(5))
    .did(set(b, 2), created(4));
  finds("two writes with one version", /^P2: two writes have version 1/)
    .did(set(a, 1), created(1))
    .did(set(b, 2), created(1));
  finds("local reads of one copy that go back", /^P2: local reads of .* went back/)
    .did(set(a, 1), created(1))
    .did(set(a, 2), updated(2))
    .local(a, value(2, 2))
    .local(a, value(1, 1));
  const unanswered = finds("a read at the end that is not answered", /^liveness/).lost([get(a)], {
    way: "barrier",
  });
  unanswered.final.push(...unanswered.calls);

  test("found without a search: a lost update", () => {
    for (const last of [nothing, value(1, 1)]) {
      const story = new Story().did(set(a, 1), created(1)).did(set(a, 2), updated(2)).end(a, last);
      assert.throws(() => new RecordChecks(story.calls, story.final, 0).run(), /P1: lost update/);
    }
  });
});
