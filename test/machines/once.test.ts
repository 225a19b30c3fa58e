/** Request ids (P3): a repeated request returns the first outcome and changes nothing. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { checkWriteId } from "../../src/machines/once/request-id.ts";
import { withChecksum } from "../../src/protocol/request-id-spelling.ts";
import { Slab } from "../../src/state/slab.ts";
import {
  Replica,
  type Request,
  codeOf,
  due,
  forget,
  get,
  group,
  remove,
  set,
  upgrade,
  versionSeven,
  withId,
} from "./replica.ts";

const start = 1_700_000_000_000;
const windowMs = limits.onceWindowMs;

/** Builds a request id in the client library's format. */
function libraryId(number: number, floor: number, client = "a-client-of-16-c"): string {
  return `~${client}~${number}~${number - floor}`;
}

/** Expires the ids of operations up to `upTo`, as a leader does. Returns the rows removed. */
function forgetAll(replica: Replica, upTo = replica.moment.number): number {
  for (let rows = 0; ;) {
    const outcome = replica.one(start, forget(upTo));
    assert.ok(outcome.kind === "count" && outcome.count <= limits.dueMaxRows);
    rows += outcome.count;
    if (outcome.count < limits.dueMaxRows) return rows;
  }
}

/** Write number `i` of a client that has not received any response yet. */
function write(i: number): Request {
  return withId(libraryId(i, 1), set("a", `${i}`));
}

/** Write `number` with an ordered id. */
function after(number: number, earlier: string, given = ""): Request {
  return withId(`${libraryId(number, 1)} ${earlier} ${given}`.trimEnd(), set("a", `${number}`));
}

suite("ordered ids (P11)", () => {
  test("P11: a write is refused until each write that it names is applied", () => {
    const replica = new Replica({ indexSeed: 3 });
    assert.equal(codeOf(replica.one(start, after(3, "1,2"))), "OUTOFORDER");
    replica.one(start, write(2));
    const { digest } = replica.state;
    assert.equal(codeOf(replica.one(start, after(3, "2,1"))), "OUTOFORDER");
    assert.equal(replica.state.digest, digest);
    replica.one(start, write(1));
    const applied = replica.one(start, after(3, "1,2"));
    assert.equal(replica.read("a")?.value, "3");
    // Another attempt may name other writes, or none.
    assert.deepEqual(replica.one(start, after(3, "9")), applied);
    assert.deepEqual(replica.one(start, write(3)), applied);
  });

  test("P11: a write may follow one whose response the node has dropped", () => {
    const replica = new Replica({ indexSeed: 3 });
    for (let i = 1; i <= 40; i++) replica.one(start, withId(libraryId(i, i), set("b", "x")));
    const late = withId(`${libraryId(41, 2)} 2`, set("a", "x"));
    assert.equal(replica.one(start, late).kind, "record");
  });

  test("P3, P11: the program's id detects a repeat, which later writes can follow", () => {
    const replica = new Replica({ indexSeed: 3, slab: new Slab() });
    const first = replica.one(start, withId("order-17", set("a", "2")));
    assert.equal(codeOf(replica.one(start, after(2, "1", "order-17"))), "OUTOFORDER");
    assert.equal(codeOf(replica.one(start, after(3, "2"))), "OUTOFORDER");
    replica.one(start, write(1));
    assert.deepEqual(replica.one(start, after(2, "1", '"order-17"')), first);
    assert.equal(replica.read("a")?.value, "1");
    const restored = new Replica({ indexSeed: 4, slab: new Slab() }).restore(replica);
    for (const each of [replica, restored]) {
      const third = each.one(start, after(3, "2", "order-18"));
      assert.deepEqual(each.one(start, withId("order-18", set("a", "3"))), third);
      assert.equal(codeOf(each.one(start, after(4, "0", "order-18"))), "REQUESTREUSED");
      assert.equal(each.read("a")?.value, "3");
      forgetAll(each);
      assert.equal(each.stack.once.count, 0);
    }
  });

  test("only a well-formed ordered id may have a space", () => {
    const id = libraryId(3, 1);
    for (const good of [`${id} 2`, `${id} 1,2 x`, `${id} 0 ${"x".repeat(64)}`])
      checkWriteId(Buffer.from(good));
    const tails = [
      "",
      "x",
      "1,",
      "1 ",
      "1 a b",
      `1 ${id}`,
      `1 ${"x".repeat(65)}`,
      "1,2,3,4,5,6,7,8,9",
    ];
    for (const bad of ["order 17", ...tails.map((tail) => `${id} ${tail}`)])
      assert.throws(() => checkWriteId(Buffer.from(bad)), { code: "BADVALUE" }, bad);
  });
});

suite("request ids (P3)", () => {
  for (const [title, id, releasedMaxBytes] of [
    ["user id", "order-17"],
    ["library id", libraryId(1, 1)],
    ["0.3.0 id", "order-17", 1_048_576],
  ] as const) {
    test(`P3: ${title}: a repeat returns the first outcome, changes nothing and gets its own number`, () => {
      const replica = new Replica({ indexSeed: 3, releasedMaxBytes });
      const request = withId(id, set("a", "one"));
      const first = replica.one(start, request);
      replica.one(start, set("a", "two"));
      const { digest } = replica.state;
      for (let i = 0; i < 3; i++) {
        assert.deepEqual(replica.one(start + i, request), first);
        assert.equal(replica.moment.number, 3 + i);
      }
      assert.equal(replica.read("a")?.value, "two");
      assert.equal(replica.state.digest, digest);
    });

    test(`${title}: a failed condition still fails when repeated, even if it would now hold`, () => {
      const replica = new Replica({ indexSeed: 3, releasedMaxBytes });
      for (const request of [
        withId(id, set("a", "x", { condition: "xx" })),
        withId(
          libraryId(1, 1, "another-client-x"),
          group(set("b", "x"), set("a", "x", { condition: "xx" })),
        ),
      ]) {
        const refused = replica.one(start, request);
        replica.one(start, set("a", "y"));
        assert.deepEqual(replica.one(start, request), refused);
        replica.one(start, remove("a"));
      }
      assert.equal(replica.read("b"), undefined);
    });

    test(`${title}: reuse for another operation fails with REQUESTREUSED and keeps the first outcome`, () => {
      const replica = new Replica({ indexSeed: 3, releasedMaxBytes });
      const original = withId(id, set("a", "one"));
      const first = replica.one(start, original);
      for (const other of [set("a", "two"), set("b", "one"), remove("a"), group(set("a", "one"))]) {
        const outcome = replica.one(start, withId(id, other));
        assert.equal(codeOf(outcome), "REQUESTREUSED");
        assert.ok(outcome.kind === "error" && outcome.text.includes(id));
      }
      assert.deepEqual(replica.one(start, original), first);
      assert.equal(replica.stack.records.count, 1);
    });

    test(`${title}: a repeated group returns its first write results and reads again`, () => {
      const replica = new Replica({ indexSeed: 3, releasedMaxBytes });
      replica.one(start, set("a", "one"));
      const request = withId(id, group(set("b", "x"), get("a"), remove("c"), get("b"), get("c")));
      const first = replica.one(start, request);
      replica.one(start, set("a", "two"));
      replica.one(start, set("b", "y"));
      const again = replica.one(start, request);
      assert.ok(first.kind === "group");
      assert.ok(again.kind === "group");
      for (const at of [0, 2]) assert.deepEqual(again.outcomes[at], first.outcomes[at]);
      const values = [1, 3, 4].map((at) => {
        const outcome = must(again.outcomes[at]);
        return outcome.kind === "value" ? outcome.value?.toString() : outcome.kind;
      });
      assert.deepEqual(values, ["two", "y", undefined]);
      assert.equal(replica.read("b")?.value, "y");
    });

    test(`${title}: a get and a delete with identical bodies count as different requests`, () => {
      const replica = new Replica({ indexSeed: 3, releasedMaxBytes });
      replica.one(start, set("a", "one"));
      replica.one(start, withId(id, get("a")));
      assert.equal(codeOf(replica.one(start, withId(id, remove("a")))), "REQUESTREUSED");
      assert.equal(replica.read("a")?.value, "one");
    });

    test(`${title}: a repeat within the same batch is detected`, () => {
      const replica = new Replica({ indexSeed: 3, releasedMaxBytes });
      const request = withId(id, set("a", "x", { condition: "nx" }));
      const outcomes = replica.apply({ timestamp: start, requests: [request, request] });
      assert.deepEqual(outcomes[1], outcomes[0]);
      assert.deepEqual(outcomes[0], { kind: "record", status: "created", version: 1 });
    });
  }
});

suite("a program's id belongs to its target (P3)", () => {
  let counter = 0;
  const forms: Record<string, (id: string) => string> = {
    alone: (id) => id,
    "after a checksum": (id) => withChecksum(id, 7),
    "after the library's id": (id) => `${libraryId(++counter, 1)} 0 ${id}`,
  };
  for (const [form, spelled] of Object.entries(forms))
    for (const id of ["7", "x".repeat(64), versionSeven(start, 1)]) {
      test(`P3: an id of ${id.length} characters, ${form}, takes effect once for each record`, () => {
        const replica = new Replica({ indexSeed: 3 });
        replica.one(start, upgrade);
        const send = (key: string) => replica.one(start, withId(spelled(id), set(key, "1")));
        const first = [send("a"), send("b")];
        assert.deepEqual([send("a"), send("b")], first);
        assert.deepEqual([replica.read("a")?.version, replica.read("b")?.version], [1, 2]);
        assert.equal(codeOf(replica.one(start, withId(id, remove("b")))), "REQUESTREUSED");
      });

      test(`P3: an id of ${id.length} characters from before the upgrade is known ${form}`, () => {
        const replica = new Replica({ indexSeed: 3 });
        const first = replica.one(start, withId(id, set("a", "1")));
        replica.one(start, upgrade);
        assert.deepEqual(replica.one(start, withId(spelled(id), set("a", "1"))), first);
        assert.equal(codeOf(replica.one(start, withId(spelled(id), remove("a")))), "REQUESTREUSED");
        assert.equal(replica.read("a")?.version, 1);
      });
    }

  test("P3: a group's id belongs to the records that it writes, in any order, whatever it reads", () => {
    const replica = new Replica({ indexSeed: 3 });
    replica.one(start, upgrade);
    const send = (request: Request) => codeOf(replica.one(start, withId("order-17", request)));
    assert.equal(send(group(get("x"), set("a", "1"), set("b", "1"))), undefined);
    assert.equal(send(group(get("y"), set("b", "1"), set("a", "1"))), "REQUESTREUSED");
    assert.equal(send(group(set("a", "1"), set("c", "1"))), undefined);
    assert.equal(send(set("a", "1")), undefined);
    assert.equal(send(group(set("a", "1"), remove("a"))), "REQUESTREUSED");
  });
});

suite("user-supplied request ids (P3)", () => {
  test("P3: remembers 20,000 ids until a leader expires them, even if log time jumps a year", () => {
    const replica = new Replica({ indexSeed: 3, slab: new Slab() });
    const count = 20_000;
    const idOf = (i: number): string => (i % 2 === 0 ? `order-${i}` : versionSeven(start, i));
    for (let i = 0; i < count; i += 1_000) {
      const requests = Array.from({ length: 1_000 }, (_, k) =>
        withId(idOf(i + k), remove("nothing")),
      );
      replica.apply({ timestamp: start, requests });
    }
    const yearMs = 365 * 86_400_000;
    assert.equal(replica.stack.nextDue(), Infinity);
    assert.equal(replica.stack.once.count, count);
    assert.ok(replica.stack.once.bytes / count < 90, `${replica.stack.once.bytes / count} bytes`);
    for (let i = 0; i < count; i += 997)
      assert.equal(
        codeOf(replica.one(start + yearMs, withId(idOf(i), set("a", "x")))),
        "REQUESTREUSED",
      );
    assert.equal(forgetAll(replica, 5_000), 5_000);
    assert.equal(codeOf(replica.one(start, withId(idOf(5_000), set("a", "x")))), "REQUESTREUSED");
    assert.equal(forgetAll(replica), count - 5_000);
    assert.equal(replica.stack.once.count, 0);
    assert.equal(replica.stack.once.bytes, 0);
  });

  test("rejects a repeat of an expired UUIDv7 id, and treats any other expired id as new", () => {
    const replica = new Replica({ indexSeed: 3 });
    const seven = withId(versionSeven(start, 1), set("a", "x"));
    const other = withId("order-17", set("b", "x"));
    for (const request of [seven, other]) replica.one(start, request);
    forgetAll(replica);
    const late = replica.one(start + 2 * windowMs, seven);
    assert.equal(codeOf(late), "REQUESTTOOOLD");
    assert.match(late.kind === "error" ? late.text : "", /1200000 ms behind/);
    assert.equal(replica.one(start + 2 * windowMs, other).kind, "record");
    assert.equal(replica.read("b")?.version, replica.moment.number);
  });

  test("treats quoted and unquoted ids, and UUIDs in either case, as the same id", () => {
    const replica = new Replica({ indexSeed: 3 });
    const uuid = versionSeven(start, 0xabcdef);
    for (const spellings of [
      [uuid, uuid.toUpperCase(), `"${uuid}"`],
      ["order-17", '"order-17"'],
      ['17"\\', '"17\\"\\\\"'],
      ["x".repeat(64), `"${"x".repeat(64)}"`],
      [libraryId(1, 1), `"${libraryId(1, 1)}"`],
    ]) {
      const outcomes = spellings.map((id) => replica.one(start, withId(id, set("a", "x"))));
      for (const outcome of outcomes) assert.deepEqual(outcome, outcomes[0]);
    }
    // Ids that are not UUIDs are case-sensitive.
    assert.notDeepEqual(
      replica.one(start, withId("ORDER-17", set("a", "x"))),
      replica.one(start, withId("order-17", set("a", "x"))),
    );
  });

  test("a repeat returns REQUESTDONE if the first outcome was too large to store", () => {
    const replica = new Replica({ indexSeed: 3 });
    const sets = Array.from({ length: 1_000 }, (_, i) => set(`${i}`, "x"));
    const small = withId("small", group(...sets, get("0")));
    const first = replica.one(start, small);
    assert.deepEqual(replica.one(start, small), first);
    const gone = Array.from({ length: 1_000 }, (_, i) => remove(`${i}`));
    const large = withId("large", group(...gone));
    assert.equal(replica.one(start, large).kind, "group");
    const { digest } = replica.state;
    assert.equal(codeOf(replica.one(start, large)), "REQUESTDONE");
    assert.equal(replica.state.digest, digest);
  });
});

suite("request ids stored by version 0.3.0 and repeated after an upgrade (P10)", () => {
  test("returns an outcome stored by version 0.3.0 for ten minutes, for any spelling of its id", () => {
    const uuid = versionSeven(start, 0xabcdef);
    for (const spellings of [
      [uuid, uuid.toUpperCase(), `"${uuid}"`, `"${uuid.toUpperCase()}"`],
      ["order-17", '"order-17"'],
    ]) {
      for (const sent of spellings) {
        const replica = new Replica({ indexSeed: 3, releasedMaxBytes: 1_048_576 });
        const first = replica.one(start, withId(sent, set("a", "x")));
        replica.isReleased = false;
        replica.one(start, withId("another", set("a", "y")));
        for (const id of spellings)
          assert.deepEqual(replica.one(start + windowMs, withId(id, set("a", "x"))), first);
        assert.equal(codeOf(replica.one(start, withId(sent, remove("a")))), "REQUESTREUSED");
        replica.one(start + 2 * windowMs, due);
        assert.equal(replica.stack.releasedOnce.count, 0);
      }
    }
  });

  test("rejects a UUIDv7 id that version 0.3.0 may have evicted early", () => {
    const replica = new Replica({ indexSeed: 3, releasedMaxBytes: 10_000 });
    const early = withId(versionSeven(start, 1), set("a", "x"));
    replica.one(start, early);
    for (let i = 0; i < 200; i++)
      replica.one(start + 1_000 + i, withId(versionSeven(start + 1_000 + i, i), remove("b")));
    replica.isReleased = false;
    assert.equal(codeOf(replica.one(start + 2_000, early)), "REQUESTTOOOLD");
    const later = withId(versionSeven(start + 2_000, 2), set("c", "x"));
    assert.equal(replica.one(start + 2_000, later).kind, "record");
  });
});

suite("request ids of the client library (P3)", () => {
  test("20,000 writes with 64 in flight keep only a few more rows than the writes in flight", () => {
    const replica = new Replica({ indexSeed: 3, slab: new Slab() });
    let most = 0;
    for (let i = 1; i <= 20_000; i++) {
      const id = libraryId(i, Math.max(1, i - 64));
      replica.one(start + i, withId(id, remove("nothing")));
      most = Math.max(most, replica.stack.once.count);
    }
    assert.ok(most <= 64 + 16 + 1, `${most} rows`);
  });

  test("returns the first outcome for an unsettled id however old, and rejects a settled id", () => {
    const replica = new Replica({ indexSeed: 3 });
    const first = replica.one(start, withId(libraryId(1, 1), set("a", "x")));
    for (let i = 2; i < 500; i++) replica.one(start + i, withId(libraryId(i, 1), set("b", `${i}`)));
    assert.deepEqual(replica.one(start + 500, withId(libraryId(1, 1), set("a", "x"))), first);
    for (let i = 500; i < 600; i++) replica.one(start + i, withId(libraryId(i, i), set("c", "x")));
    assert.equal(
      codeOf(replica.one(start + 600, withId(libraryId(1, 1), set("a", "x")))),
      "REQUESTTOOOLD",
    );
    assert.equal(replica.read("a")?.version, 1);
  });

  test("remembers 20,000 concurrent requests and drops them gradually once they are settled", () => {
    const replica = new Replica({ indexSeed: 3, slab: new Slab() });
    const count = 20_000;
    for (let i = 1; i <= count; i++) replica.one(start, withId(libraryId(i, 1), remove("nothing")));
    assert.equal(replica.stack.once.count, count + 1);
    for (let i = 1; i <= 400; i++) {
      const before = replica.stack.once.count;
      const number = count + i;
      replica.one(start, withId(libraryId(number, number), remove("nothing")));
      assert.ok(before - replica.stack.once.count <= 64);
    }
    assert.ok(replica.stack.once.count <= 17);
  });

  test("remembers a client until its last write expires, then drops all of its outcomes", () => {
    const replica = new Replica({ indexSeed: 3 });
    const ofTwo = [libraryId(2, 1), libraryId(1, 1, "another-client-x")];
    replica.one(start, withId(libraryId(1, 1), set("b", "x")));
    const [first, other] = ofTwo.map((id) => replica.one(start, withId(id, set("a", "x"))));
    assert.equal(forgetAll(replica, 1), 0);
    assert.deepEqual(replica.one(start, withId(must(ofTwo[0]), set("a", "x"))), first);
    assert.equal(forgetAll(replica, 2), 3);
    assert.deepEqual(replica.one(start, withId(must(ofTwo[1]), set("a", "x"))), other);
    assert.equal(forgetAll(replica), 2);
    assert.equal(replica.stack.once.count, 0);
    assert.equal(replica.stack.once.bytes, 0);
  });

  test("rejects the expired ids of a partly expired client, also after a restart", () => {
    const replica = new Replica({ indexSeed: 3, slab: new Slab() });
    const count = limits.dueMaxRows + 10;
    for (let i = 1; i <= count; i++) replica.one(start, write(i));
    replica.one(start, forget(count));
    for (const each of [
      replica,
      new Replica({ indexSeed: 4, slab: new Slab() }).restore(replica),
    ]) {
      assert.equal(codeOf(each.one(start, write(1))), "REQUESTTOOOLD");
      assert.equal(codeOf(each.one(start, write(limits.dueMaxRows))), "REQUESTTOOOLD");
      assert.deepEqual(each.one(start, write(count)), {
        kind: "record",
        status: "updated",
        version: count,
      });
    }
  });
});
