import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import type { NodeStatus } from "../../src/protocol/node-status.ts";
import type { FoundQueues } from "../../src/protocol/overview.ts";
import { addressOf, href } from "../../web/address.ts";
import { findingsOf } from "../../web/attention.ts";
import { relativeText, spanText } from "../../web/text.ts";
import { base64Of, indented, textOf } from "../../web/values.ts";

const seeded = { seed: 28, numRuns: 300 };

suite("the console's URLs and text formatting", () => {
  test("any name and parameter round-trip through a console URL", async () => {
    const name = fc.string({ unit: "grapheme", minLength: 1 });
    const awkward = fc.oneof(name, fc.constantFrom("..", "a/b", "?", "#", "%", "a b+c", "&x=1"));
    const kept = fc.property(fc.array(awkward), awkward, (path, match) => {
      const { hash } = new URL(href(path, { match }), "http://localhost/");
      assert.deepEqual(addressOf(hash), { path, query: { match } });
    });
    await fc.assert(kept, seeded);
  });

  test("JSON is indented like JSON.stringify output, but without rounding numbers", async () => {
    const same = fc.property(fc.json({ maxDepth: 4 }), (text) => {
      assert.equal(indented(text), JSON.stringify(JSON.parse(text), undefined, 2));
    });
    await fc.assert(same, seeded);
    assert.equal(indented("[ 9007199254740993,1.10 ]"), "[\n  9007199254740993,\n  1.10\n]");
    assert.equal(indented("not {json}, at: all"), "not {json}, at: all");
    assert.ok(indented(`${"[".repeat(2_000)}${"]".repeat(2_000)}`).length < 200_000);
  });

  test("decoded text keeps its byte order mark, and binary data is not treated as text", () => {
    assert.equal(textOf(Uint8Array.fromBase64(base64Of("\uFEFFgröße\t🍐\n"))), "\uFEFFgröße\t🍐\n");
    assert.equal(textOf(Uint8Array.of(0xff)), undefined);
    assert.equal(textOf(Uint8Array.of(0x61, 0)), undefined);
  });

  test("durations are rounded to at most two units", () => {
    const spans = [0, 999, 1_250, 59_600, 90_000, 3_599_600, 86_400_000, 259_200_000];
    assert.equal(
      spans.map(spanText).join("|"),
      "0 ms|999 ms|1.3 s|1 min|1 min 30 s|1 h|24 h|3 days",
    );
    const around = [-95_000, -5_000, 400, 30_000].map((ms) => relativeText(ms, 0));
    assert.deepEqual(around, ["2 min ago", "5 s ago", "now", "in 30 s"]);
  });
});

suite("the console's list of findings", () => {
  const calm = {
    node: "n1",
    condition: "serving",
    ready: true,
    nodes: [{ name: "n1", health: "healthy", lag: 5_000 }],
    memoryLimit: { percent: 79, full: false },
    disk: { freeBytes: 2 ** 30, totalBytes: 2 ** 32 },
    kinds: [{ kind: "cart", dead: 0, due: 4, overdueMs: 900 }],
    workflows: [{ workflow: "order", failed: 0, blocked: 0, due: 4, overdueMs: 900 }],
    handlers: [{ source: "queue", name: "emails", up: true }],
    failingSchedules: [],
    failingSchedulesCount: 0,
  };
  const none = { total: 0, queues: [] };
  const found = (
    changes: object,
    dead: object = none,
    unattended: object = none,
    troubled = unattended,
  ) =>
    findingsOf({ ...calm, ...changes } as unknown as NodeStatus, {
      dead: dead as FoundQueues,
      unattended: unattended as FoundQueues,
      troubled: troubled as FoundQueues,
    }).map(({ tone, text, href: to }) => `${tone} ${to} ${text}`);

  test("a busy but healthy node has no findings", () => {
    assert.deepEqual(found({}), []);
  });

  test("a late or failing queue links to the tab that shows its cause", () => {
    const health = { oldestWaitMs: 90_000, retrying: 3, recent: { dead: 0 } };
    const error = { reason: "502 Bad Gateway\n<html>" };
    const queues = [
      { queue: "a", health: { ...health, failing: true, error } },
      { queue: "b", health: { ...health, failing: true, error, retrying: 0, recent: { dead: 9 } } },
      { queue: "c", health: { ...health, late: "hung", longest: { task: 7, runMs: 3_600_000 } } },
      { queue: "d", health: { ...health, late: "backlog" } },
    ];
    assert.deepEqual(found({}, none, none, { total: 6, queues }), [
      "bad #/queues/a?state=delayed The queue a is failing: 502 Bad Gateway",
      "bad #/queues/b?state=dead The queue b is failing: 502 Bad Gateway",
      "bad #/queues/c?state=leased The queue c is 1 min 30 s late: task 7 has run for 1 h, and its handler may hang",
      "mild #/queues/d?state=activity The queue d is 1 min 30 s late: tasks arrive faster than the workers finish them",
      "mild #/queues?only=troubled&sort=trouble 2 more queues late or failing",
    ]);
  });

  test("failed work is listed before late work, each finding with its link", () => {
    const changes = {
      kinds: [{ kind: "cart", dead: 1, due: 4, overdueMs: 60_000 }],
      workflows: [{ workflow: "order", failed: 0, blocked: 2, due: 1, overdueMs: 45_000 }],
      handlers: [{ source: "kind", name: "cart", up: false, reason: "ECONNREFUSED" }],
      failingSchedules: [{ schedule: "daily", queue: null, kind: "cart", error: "KINDCLOSED" }],
      failingSchedulesCount: 3,
    };
    const dead = { total: 7, queues: [{ queue: "emails", dead: 1, deadLetters: 2 }] };
    const unattended = { total: 2, queues: [{ queue: "returns", waiting: 1_200 }] };
    assert.deepEqual(found(changes, dead, unattended), [
      "bad #/queues/emails?state=dead 3 dead tasks in emails",
      "bad #/queues?only=dead&sort=dead Dead tasks in 6 more queues",
      "bad #/workflows/order?state=blocked 2 blocked runs of order",
      "bad #/sessions?kind=cart&state=dead 1 dead session of cart",
      "bad #/sessions?kind=cart The handler of cart is slowed or paused: ECONNREFUSED",
      "bad #/schedules/kind/cart/daily The schedule daily cannot fire: KINDCLOSED",
      "bad #/schedules 2 more schedules cannot fire",
      "mild #/queues/returns No worker for the 1,200 tasks in returns",
      "mild #/queues?only=unattended No worker on 1 more queue",
      "mild #/workflows/order 1 run of order waiting for a worker, for up to 45 s",
      "mild #/sessions?kind=cart&state=stored 4 sessions of cart waiting for a handler, for up to 1 min",
    ]);
  });

  test("a step that may hang links to its run", () => {
    const longStep = { id: "order-7", name: "charge", runMs: 660_000 };
    assert.deepEqual(found({ workflows: [{ ...calm.workflows[0], longStep }] }), [
      'mild #/workflows/order/order-7 In order, step "charge" of run order-7 has run for 11 min, and may hang',
    ]);
  });

  test("the console reports that requests fail on a node without a majority", () => {
    assert.deepEqual(found({ ready: false }), [
      "bad #/cluster Requests to n1 fail: it is loading, or cannot reach a majority of the nodes",
    ]);
  });

  test("findings about memory, disk and lag link to the cluster page, and an upgrade is not one", () => {
    const changes = {
      memoryLimit: { percent: 80, full: false },
      disk: { freeBytes: 2 ** 28, totalBytes: 2 ** 32 },
      nodes: [{ name: "n2", health: "behind", problem: "n2 is behind in partition 1" }],
      waits: ["balancing needs n2"],
      upgrade: "it finishes by itself in 23 hours",
    };
    assert.deepEqual(found(changes), [
      "bad #/cluster The node n2 is behind in partition 1",
      "mild #/cluster The disk of n1 has only 256 MiB free",
      "mild #/cluster The memory of n1 is 80 % full",
      "mild #/cluster Balancing needs n2",
    ]);
    const full = found({ condition: "diskfull", memoryLimit: { percent: 5, full: true } });
    assert.match(
      full.join("\n"),
      /^bad #\/cluster The disk of n1 is full.*\nbad #\/cluster Memory is full/,
    );
  });
});
