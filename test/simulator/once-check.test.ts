/** The record checker, run on correct and faulty scripted histories. */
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
  test(`the record checker accepts ${title}`, () => assert.equal(story.check().undecided, 0));
  return story;
}

const finds = (title: string, fault: RegExp) => testFault(title, fault, new Story());

suite("the record checker on correct histories (P1, P2, P3)", () => {
  accepts("sequential writes, reads and deletes")
    .did(set(a, 1), created(1))
    .did(set(a, 2), updated(2))
    .read(a, value(2, 2))
    .did(remove(a), status("deleted", 2))
    .read(a, nothing)
    .did(remove(a), status("missing", 0))
    .did(set(a, 3), created(6))
    .end(a, value(3, 6));
  accepts("conditional writes that succeed and fail")
    .did(set(a, 1, { condition: "xx" }), status("notfound", 0))
    .did(set(a, 2, { condition: "nx" }), created(2))
    .did(set(a, 3, { condition: "nx" }), status("exists", 2))
    .did(set(a, 4, { condition: "version", version: 7 }), status("conflict", 2))
    .did(set(a, 5, { condition: "version", version: 2 }), updated(5))
    .did(remove(a, 9), status("conflict", 5))
    .did(remove(a, 5), status("deleted", 5))
    .end(a, nothing);
  accepts("unacknowledged writes, whether they are read later or not")
    .lost([set(a, 1)])
    .read(a, nothing)
    .lost([set(a, 2)])
    .read(a, value(1, 3))
    .end(a, value(1, 3));
  accepts("an unacknowledged write that only a later response reveals")
    .lost([set(a, 1)])
    .did(set(a, 2), updated(5))
    .end(a, value(2, 5));
  accepts("an unacknowledged group that a local read reveals")
    .lost([set(a, 1), remove(b), set(b, 2)])
    .local(b, value(2, 6))
    .read(a, value(1, 4))
    .end(a, value(1, 4))
    .end(b, value(2, 6));
  accepts("a record that expires and is written again")
    .did(set(a, 1, { expires: true }), created(1))
    .read(a, value(1, 1))
    .read(a, nothing)
    .did(set(a, 2, { condition: "nx", expires: true }), created(3))
    .end(a, nothing);
  accepts("aborted groups, even one that broke its own condition")
    .did(set(a, 1), created(1))
    .aborted([set(b, 2), set(a, 3, { condition: "nx" })], 1, "EXISTS")
    .aborted([remove(a), set(a, 4, { condition: "xx" })], 1, "NOTFOUND")
    .end(a, value(1, 1))
    .end(b, nothing);
  accepts("a group that reads its own writes")
    .did(set(a, 1), created(1))
    .group(
      [get(a), set(a, 2), get(a), set(b, 3)],
      [value(1, 1), updated(4), value(2, 4), created(6)],
    )
    .end(a, value(2, 4));
  accepts("two identical responses to one request")
    .repeated(set(a, 1), [created(1), created(1)])
    .end(a, value(1, 1));
  accepts("stale local reads")
    .did(set(a, 1), created(1))
    .did(set(a, 2), updated(2))
    .local(a, value(1, 1));
});

suite("the record checker on faulty histories (P1, P2, P3)", () => {
  finds("a stale read", notLinearizable)
    .did(set(a, 1), created(1))
    .did(set(a, 2), updated(2))
    .read(a, value(1, 1));
  finds("a missing record that was never deleted", notLinearizable)
    .did(set(a, 1), created(1))
    .read(a, nothing);
  finds("a record that reappears after it expired", notLinearizable)
    .did(set(a, 1, { expires: true }), created(1))
    .read(a, nothing)
    .read(a, value(1, 1));
  finds("the response updated for a record that did not exist", notLinearizable).did(
    set(a, 1),
    updated(1),
  );
  finds("a rejected write whose condition held", notLinearizable)
    .did(set(a, 1), created(1))
    .did(set(a, 2, { condition: "version", version: 1 }), status("conflict", 1));
  finds("two successful writes conditional on the same version", notLinearizable)
    .did(set(a, 1), created(1))
    .did(set(a, 2, { condition: "version", version: 1 }), updated(2))
    .did(set(a, 3, { condition: "version", version: 1 }), updated(3))
    .since(3);
  finds(
    "a lost update: the last acknowledged write is missing at the end",
    /^P1: lost update|^P2: .* is not linearizable/,
  )
    .did(set(a, 1), created(1))
    .did(set(a, 2), updated(2))
    .end(a, value(1, 1));
  finds("an unacknowledged write that is read with two versions", /^P3: double effect/)
    .lost([set(a, 1)])
    .read(a, value(1, 1))
    .did(set(a, 2), updated(2))
    .read(a, value(1, 3));
  finds("a request that is answered with two versions", /^P3: two answers to one request/).repeated(
    set(a, 1),
    [created(1), updated(2)],
  );
  finds("a retried delete that removes a later write", notLinearizable)
    .did(set(a, 1), created(1))
    .did(remove(a), status("deleted", 1), { requestId: "id-1", attempts: 2 })
    .did(set(a, 2), created(3))
    .read(a, nothing);
  finds("a group of which only one write took effect", notLinearizable)
    .lost([set(a, 1), set(b, 2)])
    .read(a, value(1, 1))
    .read(b, nothing);
  finds("a group whose writes have non-consecutive versions", /^P2: half group/).group(
    [set(a, 1), set(b, 2)],
    [created(1), created(5)],
  );
  finds("a group that reads an inconsistent snapshot of two keys", /^P2: torn group/)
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
  finds("a phantom value that was never written", /^P1: phantom value.*nobody wrote/).read(
    a,
    value(77, 1),
  );
  finds("a phantom value with corrupted bytes", /^P1: phantom value.*nobody wrote/)
    .did(set(a, 1), created(1))
    .read(a, value(undefined, 1));
  finds("a phantom value from a rejected write", /^P1: phantom value.*refused/)
    .refused(set(a, 1))
    .read(a, value(1, 1));
  finds("a phantom value from an aborted group", /^P1: phantom value.*refused/)
    .did(set(b, 1), created(1))
    .aborted([set(a, 2), set(b, 3, { condition: "nx" })], 1, "EXISTS")
    .local(a, value(2, 3));
  finds("a value that is read before it is written", /^P1: phantom value.*later/)
    .local(a, value(1, 1))
    .did(set(a, 1), created(1));
  finds("a value that appears under the wrong key", /^P1: phantom value.*written to/)
    .did(set(a, 1), created(1))
    .read(b, value(1, 1));
  finds("a write with a lower version than an earlier, completed write", /^P2: reordered/)
    .did(set(a, 1), created(5))
    .did(set(b, 2), created(4));
  finds("two writes with one version", /^P2: two writes have version 1/)
    .did(set(a, 1), created(1))
    .did(set(b, 2), created(1));
  finds("local reads on one replica that go back in time", /^P2: local reads of .* went back/)
    .did(set(a, 1), created(1))
    .did(set(a, 2), updated(2))
    .local(a, value(2, 2))
    .local(a, value(1, 1));
  const unanswered = finds("a final read that gets no response", /^liveness/).lost([get(a)], {
    way: "barrier",
  });
  unanswered.final.push(...unanswered.calls);

  test("the record checker detects a lost update without a linearizability search", () => {
    for (const last of [nothing, value(1, 1)]) {
      const story = new Story().did(set(a, 1), created(1)).did(set(a, 2), updated(2)).end(a, last);
      assert.throws(() => new RecordChecks(story.calls, story.final, 0).run(), /P1: lost update/);
    }
  });
});
