/** Rejected queue requests. Each error names the field, value and limit, and changes nothing. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { ErrorCode } from "../../../src/base/errors.ts";
import { limits } from "../../../src/base/limits.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import { detached } from "../../../src/machines/owner.ts";
import type { QueueVerb } from "../../../src/machines/queues/queue-operation.ts";
import { operationOf } from "../../../src/node/requests/request-operation.ts";
import { checkedRequest } from "../../../src/protocol/verbs/request-check.ts";
import { Slab } from "../../../src/state/slab.ts";
import type { Int64, RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { changed, codeOf, newWorld, QueueWorld, ask } from "./queue-world.ts";

const payload = Buffer.from("payload");

/** Asserts that the operation is rejected when it is applied, and leaves the state unchanged. */
function refusedBy<V extends QueueVerb>(
  world: QueueWorld,
  verb: V,
  request: RequestOf<V>,
  code: ErrorCode,
  text: RegExp,
): void {
  const { digest } = world.replica.state;
  const outcome: Outcome = world.do(verb, request);
  assert.ok(outcome.kind === "error", `${verb} should have been rejected`);
  assert.equal(outcome.code, code);
  assert.match(outcome.text, text);
  assert.equal(world.replica.state.digest, digest, "the state");
}

/** Fields that make a valid request invalid, the message, and the code (default: BADVALUE). */
type Refusal = readonly [fields: object, message: RegExp, code?: ErrorCode];

const lease = { task: 1, lease: 1 };
const range = (priorityMin?: Int64, priorityMax?: Int64, implementation = "priority") => ({
  implementation,
  priorityMin,
  priorityMax,
});
const policies: readonly Refusal[] = [
  [{ maxSize: -1 }, /maxSize is -1; .*0 to 2147483647/, "BADMAXSIZE"],
  [{ maxSize: 2 ** 31 }, /maxSize is 2147483648/, "BADMAXSIZE"],
  [{ maxPayloadBytes: 1.5 }, /maxPayloadBytes is 1.5/, "BADMAXPAYLOAD"],
  [{ maxPayloadBytes: limits.valueMaxBytes + 1 }, /0 to 1048576/, "BADMAXPAYLOAD"],
  [{ leaseMs: 99 }, /leaseMs is 99; .*100 to 43200000/],
  [{ leaseMs: limits.leaseMaxMs + 1 }, /leaseMs/],
  [{ maxDeliveries: -1 }, /maxDeliveries/],
  [{ maxDeliveries: limits.deliveriesMaxCount + 1 }, /maxDeliveries .* 0 to 1000000$/],
  [{ dedupMs: limits.dedupMaxMs + 1 }, /dedupMs/],
  [{ concurrency: 0 }, /concurrency is 0/],
  [{ rate: 0 }, /rate is 0; .* 1 to 1000000$/],
  [{ keepMs: 90 * 86_400_000 }, /keepMs is 7776000000; .* 1s to 30d, not 90d/],
  [{ deadLetter: "a b" }, /deadLetter/, "BADQUEUENAME"],
  [{ deadLetter: "default" }, /queue "default" cannot be its own deadLetter/],
];
const malformed: Partial<Record<QueueVerb, readonly Refusal[]>> = {
  "queue.create": [
    ...policies,
    [{ implementation: "heap" }, /"heap"; .* one of fifo, priority, range/, "BADIMPLEMENTATION"],
    [{ order: "random" }, /order is "random"/],
    [{ implementation: "range" }, /requires a lowest and a highest/, "NOPRIORITYRANGE"],
    [range(1, undefined, "range"), /highest priority is missing/, "BADPRIORITYRANGE"],
    [range(undefined, 1), /lowest priority is missing/, "BADPRIORITYRANGE"],
    [range(2, 1n), /2, is above the highest, 1/, "BADPRIORITYRANGE"],
    [range(0, 0, "fifo"), /fifo cannot have a priority range/, "BADPRIORITYRANGE"],
    [range(0, 65_536, "range"), /65537 priorities.*at most 65536/, "BADPRIORITYRANGE"],
    [range(0.5, 1), /priorityMin is 0.5/],
    [range(0, 2n ** 63n), /priorityMax is 9223372036854775808/],
  ],
  "queue.alter": policies,
  "queue.delete": [[{ queue: 7 }, /queue is 7;/, "BADQUEUENAME"]],
  "queue.push": [
    ...["", "a b", "ж", "\x7f", "a\n", "x".repeat(256)].map(
      (queue) => [{ queue }, /1 to 255 printable ASCII/, "BADQUEUENAME"] as const,
    ),
    [
      { payload: Buffer.alloc(1_048_577) },
      /1048577 bytes; the limit is 1048576/,
      "PAYLOADTOOLARGE",
    ],
    [{ payload: "text" }, /payload is "text"; it must be bytes/],
    [{ priority: 2 ** 53 }, /priority is 9007199254740992/],
    [{ priority: -(2n ** 63n) - 1n }, /priority is -9223372036854775809/],
    [{ priority: NaN }, /priority is NaN/],
    [{ delayMs: -1 }, /delayMs is -1/],
    [{ delayMs: limits.delayMaxMs + 1 }, /delayMs .* 0 to 315576000000:/],
    [{ expiryMs: 0 }, /expiryMs is 0/],
    [{ dedup: "" }, /dedup is 0 bytes; it must be 1 to 1024/],
    [{ dedup: "é".repeat(513) }, /dedup is 1026 bytes/],
  ],
  "queue.pop": [
    [{ count: 0 }, /count is 0; .*1 to 1024/],
    [{ count: 1_025 }, /count is 1025/],
    [{ leaseMs: 1 }, /leaseMs/],
    [{ waitMs: 60_001 }, /waitMs is 60001; .*0 to 60000/],
  ],
  "queue.ack": [
    [{ leases: [] }, /leases is a list of 0; it must be a list of 1 to 1024 items/],
    [{ leases: [{ task: 0, lease: 1 }] }, /task is 0/],
    [{ leases: [{ task: 1, lease: 0.5 }] }, /lease is 0.5/],
    [{ leases: [lease, lease], result: payload }, /a result requires exactly one lease; got 2/],
  ],
  "queue.nack": [
    [{ leases: Array.from({ length: 1_025 }, () => lease) }, /leases is a list of 1025/],
    [{ unstarted: true, dead: true }, /unstarted cannot be combined with dead/],
    [{ delayMs: NaN }, /delayMs/],
  ],
  "queue.extend": [[{ leaseMs: 5 }, /leaseMs/]],
  "queue.purge": [[{ state: "leased" }, /state is "leased"/]],
  "queue.revive": [[{ task: 0 }, /task is 0/]],
  "queue.count": [[{}, /queue\.count/, "NOTSUPPORTED"]],
};

suite("validation of queue requests before they reach the log", () => {
  for (const [verb, refusals] of Object.entries(malformed))
    test(`rejects malformed ${verb} requests`, () => {
      for (const [fields, message, code = "BADVALUE"] of refusals) {
        const request = { queue: "default", payload, leases: [lease], ...fields };
        const context = { owner: detached, tag: "" };
        assert.throws(() => operationOf({ verb, request } as never, context), {
          code,
          message,
        });
      }
    });

  test("accepts queue names at the limits and a suggested dead-letter queue name", () => {
    for (const queue of ["!", "~", "x".repeat(255)]) new QueueWorld().create({ queue });
    new QueueWorld().create({ queue: "{a}jobs", deadLetter: "{a}jobs.dead" });
  });

  test("rejects invalid queue reads", () => {
    const { queues } = new QueueWorld();
    for (const [verb, fields, message, code = "BADVALUE"] of [
      ["queue.count", { queue: "none" }, /"none"/, "NOQUEUE"],
      ["queue.count", { queue: "a b" }, /"a b"/, "BADQUEUENAME"],
      ["queue.peek", { count: 1_001 }, /count is 1001; .* 1 to 1000$/],
      ["queue.peek", { state: "gone" }, /waiting, delayed, leased, dead/],
      ["queue.peek", { after: -1 }, /after is -1/],
      ["queue.list", { count: 0 }, /count is 0/],
    ] as const) {
      const request = { queue: "default", ...(fields as object) };
      assert.throws(() => queues.read(verb, checkedRequest(verb, request)), { code, message });
    }
  });
});

suite("queue operations that are rejected when applied", () => {
  test("Q21: writes to an unknown queue fail with NOQUEUE, except create and delete", () => {
    const world = new QueueWorld();
    const queue = "none";
    const leases = [{ task: 1, lease: 1 }];
    const none = /there is no queue "none"/;
    refusedBy(world, "queue.push", { queue, payload }, "NOQUEUE", none);
    for (const verb of ["ack", "nack", "extend", "check"] as const)
      refusedBy(world, `queue.${verb}`, { queue, leases }, "NOQUEUE", none);
    refusedBy(world, "queue.alter", { queue, maxSize: 1 }, "NOQUEUE", none);
    for (const verb of ["pop", "pause", "resume", "purge", "revive"] as const)
      refusedBy(world, `queue.${verb}`, { queue }, "NOQUEUE", none);
    assert.deepEqual(world.do("queue.delete", { queue }), changed(false));
  });

  test("creating an existing queue fails, unless ifAbsent is set and type, order and range match", () => {
    const same = {
      queue: "q",
      implementation: "priority",
      priorityMin: 0,
      priorityMax: 9,
    } as const;
    const world = newWorld({ ...same, maxSize: 3 });
    refusedBy(world, "queue.create", same, "QUEUEEXISTS", /there is a queue "q" already/);
    assert.deepEqual(
      world.do("queue.create", { ...same, ifAbsent: true, maxSize: 7 }),
      changed(false),
    );
    assert.equal(world.stats("q").maxSize, 3, "the existing settings are kept");
    const other = /another type, order or priority range already: priority, lowest first, 0 to 9/;
    const ifAbsent = true;
    refusedBy(world, "queue.create", { queue: "q", ifAbsent }, "QUEUEEXISTS", other);
    refusedBy(world, "queue.create", { ...same, order: "highest", ifAbsent }, "QUEUEEXISTS", other);
    refusedBy(world, "queue.create", { ...same, priorityMax: 8, ifAbsent }, "QUEUEEXISTS", other);
  });

  test("Q16: maxSize counts waiting, delayed and leased tasks, but not dead ones (QUEUEFULL)", () => {
    const world = newWorld({ queue: "q", maxSize: 3, maxDeliveries: 1 });
    world.push({ queue: "q" });
    world.push({ queue: "q", delayMs: 50 });
    world.push({ queue: "q" });
    const task = world.popOne("q");
    const full = /queue "q" has 3 tasks; its greatest size is 3/;
    refusedBy(world, "queue.push", { queue: "q", payload }, "QUEUEFULL", full);
    world.nack("q", task);
    assert.deepEqual(world.counts("q"), [1, 1, 0, 1]);
    world.push({ queue: "q" });
    refusedBy(world, "queue.push", { queue: "q", payload }, "QUEUEFULL", full);
    world.do("queue.alter", { queue: "q", maxSize: 0 });
    refusedBy(world, "queue.push", { queue: "q", payload }, "QUEUEFULL", /greatest size is 0/);
    world.do("queue.alter", { queue: "q", maxSize: null });
    world.push({ queue: "q" });
  });

  test("rejects a payload above maxPayloadBytes with PAYLOADTOOLARGE", () => {
    const world = newWorld({ queue: "q", maxPayloadBytes: 6 });
    refusedBy(
      world,
      "queue.push",
      { queue: "q", payload },
      "PAYLOADTOOLARGE",
      /payload is 7 bytes; queue "q" allows 6/,
    );
    world.push({ queue: "q", payload: "sixsix" });
    world.do("queue.alter", { queue: "q", maxPayloadBytes: 0 });
    world.push({ queue: "q", payload: "" });
    refusedBy(world, "queue.push", { queue: "q", payload }, "PAYLOADTOOLARGE", /allows 0/);
  });

  test("Q6: rejects a priority outside the queue's range, or a nonzero priority in a fifo queue", () => {
    const world = newWorld({ queue: "f" });
    world.create({ queue: "r", implementation: "range", priorityMin: -2, priorityMax: 2 });
    world.create({
      queue: "p",
      implementation: "priority",
      priorityMin: 2n ** 62n,
      priorityMax: 2n ** 63n - 1n,
    });
    const push = (queue: string, priority: number | bigint, text: RegExp): void =>
      refusedBy(world, "queue.push", { queue, payload, priority }, "PRIORITYOUTOFRANGE", text);
    push(
      "f",
      1,
      /priority 1 does not go into queue "f": it is of type fifo and takes priority 0 only/,
    );
    push("r", -3, /it takes -2 to 2/);
    push("r", 3, /it takes -2 to 2/);
    push("r", 2n ** 63n - 1n, /it takes -2 to 2/);
    push("p", 0, /it takes 4611686018427387904 to 9223372036854775807/);
    for (const priority of [-2, 0, 2]) world.push({ queue: "r", priority });
    world.push({ queue: "p", priority: 2n ** 63n - 1n });
  });

  test("alter changes only the settings that it names", () => {
    const world = newWorld({
      queue: "q",
      maxSize: 5,
      maxPayloadBytes: 9,
      leaseMs: 1_000,
      deadLetter: "{q}.dead",
    });
    const before = world.stats("q");
    world.do("queue.alter", { queue: "q", leaseMs: 2_000, deadLetter: null });
    const after = world.stats("q");
    assert.deepEqual(after, { ...before, leaseMs: 2_000, deadLetter: null });
    world.do("queue.alter", { queue: "q" });
    assert.deepEqual(world.stats("q"), after);
  });

  test("rejects a queue beyond the limit of levels 1 to 5 with TOOMANY", () => {
    const world = new QueueWorld(new Slab());
    const steps = Array.from({ length: 65_535 }, (_, i) => ({
      verb: "queue.create" as const,
      request: { queue: `q${i}`, maxDeliveries: 1, deadLetter: i === 0 ? "{q0}.dead" : null },
    }));
    world.replica.apply(world.now, steps);
    world.push({ queue: "default" });
    const text = /queue "more" is not made: the partition has 65536 queues, the limit/;
    refusedBy(world, "queue.create", { queue: "more" }, "TOOMANY", text);
    // A dead task stays in its queue if the dead-letter queue cannot be created.
    world.push({ queue: "q0" });
    world.nack("q0", world.popOne("q0"));
    assert.deepEqual(world.counts("q0"), [0, 0, 0, 1]);
    world.do("queue.delete", { queue: "q9" });
    assert.equal(codeOf(world.do("queue.create", { queue: "more" })), "queue");
  });
});

suite("the outcome of queue.alter", () => {
  for (const level of [2, 3])
    test(`reports ${level < 3 ? "a change" : "no change"} for equal settings at level ${level}`, () => {
      const world = new QueueWorld();
      world.replica.writer.write(levelOperation(level), undefined);
      world.replica.commit(world.now);
      world.create({ queue: "q" });
      const alter = () => world.step(ask("queue.alter", { queue: "q", maxSize: 5 }));
      assert.deepEqual(alter(), { kind: "queue", changed: true });
      assert.deepEqual(alter(), { kind: "queue", changed: level < 3 });
    });
});
