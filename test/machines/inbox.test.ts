/** Rejected inbox rows as replicated state, and the bytes stored in logs and checkpoints. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { limits } from "../../src/base/limits.ts";
import {
  inboxError,
  inboxForgetOperation,
  inboxPushOperation,
} from "../../src/machines/inbox/inbox.ts";
import { levelOperation } from "../../src/machines/members/level.ts";
import { type Operation, OperationWriter } from "../../src/machines/operation.ts";
import { detached } from "../../src/machines/owner.ts";
import { queueOperation } from "../../src/machines/queues/queue-operation.ts";
import { kindsOperation } from "../../src/machines/sessions/session-operation.ts";
import { operationOf } from "../../src/node/requests/request-operation.ts";
import { settlementOf } from "../../src/node/database/inbox-entries.ts";
import type { AnyRequest } from "../../src/protocol/verbs/requests.ts";
import { BaseReplica } from "./base-replica.ts";

type Encodable = Pick<Operation, "code" | "encode">;

function apply(replica: BaseReplica, operation: Encodable): void {
  replica.writer.write(operation, undefined);
  replica.commit();
}

/** Pushes one inbox row to each queue. The rows are numbered from 11. */
function pushes(...queues: string[]): Encodable {
  return inboxPushOperation(
    queues.map((queue, index) => ({
      number: 11 + index,
      operation: queueOperation("queue.push", { queue, payload: Buffer.from("x") }, detached),
    })),
  );
}

/** Returns a replica at position 2, with a queue `jobs` that holds at most two tasks. */
function prepared(): BaseReplica {
  const replica = new BaseReplica(1);
  apply(replica, levelOperation(2));
  apply(replica, queueOperation("queue.create", { queue: "jobs", maxSize: 2 }, detached));
  return replica;
}

function hexOf(operation: Encodable): string {
  const writer = new OperationWriter();
  writer.write(operation, undefined);
  return writer.take().toString("hex");
}

suite("the inbox machine", () => {
  test("accepted inbox rows become tasks with their own numbers, and record no error", () => {
    const replica = prepared();
    apply(replica, pushes("jobs", "jobs"));
    const { tasks } = replica.stack.queues.read("queue.peek", { queue: "jobs" });
    assert.deepEqual(
      tasks.map(({ task }) => task),
      [3, 4],
    );
    assert.deepEqual(replica.stack.inbox.positions(), []);
  });

  test("a rejected inbox row does not delay other rows, and its error survives a checkpoint", () => {
    const replica = prepared();
    apply(replica, pushes("nope", "jobs", "jobs", "jobs"));
    const { inbox, queues } = new BaseReplica(2).restore(replica).stack;
    assert.equal(queues.readyCount("jobs"), 2);
    assert.deepEqual(inbox.positions(), [3]);
    assert.deepEqual(inbox.refusalsAt(3), [
      [11, 'NOQUEUE there is no queue "nope"'],
      [14, 'QUEUEFULL queue "jobs" has 2 tasks; its greatest size is 2'],
    ]);
  });

  test("the error that is written to a rejected row is reworded", () => {
    const replica = prepared();
    apply(replica, pushes("jobs", "jobs", "jobs"));
    const { errors } = settlementOf({ log: 0, position: 3, numbers: [13] }, replica.stack.inbox);
    assert.deepEqual(errors, [[13, 'QUEUEFULL queue "jobs" has 2 tasks; the limit is 2']]);
  });

  // These texts feed the digest. If two versions worded them differently, their nodes would diverge
  // and stop.
  test("the stored error texts of rejected inbox rows do not change", () => {
    const replica = prepared();
    const small = {
      queue: "small",
      maxPayloadBytes: 1,
      implementation: "priority",
      priorityMin: 0n,
      priorityMax: 1n,
    } as const;
    apply(replica, queueOperation("queue.create", small, detached));
    const kind = {
      name: "tiny",
      number: 1,
      delayMs: 0,
      spreadMs: 0,
      maxRepeats: 0,
      maxBytes: 1,
      silenceMs: 1_000,
    };
    apply(replica, kindsOperation([kind], 1));
    const [one, two] = [Buffer.alloc(1), Buffer.alloc(2)];
    const requests: AnyRequest[] = [
      { verb: "queue.pushmany", request: { queue: "jobs", payloads: [one, one, one] } },
      { verb: "queue.push", request: { queue: "jobs", payload: one, priority: 1n } },
      { verb: "queue.push", request: { queue: "small", payload: two } },
      { verb: "queue.push", request: { queue: "small", payload: one, priority: 2n } },
      { verb: "session.new", request: { kind: "nope", afterMs: 0 } },
      { verb: "session.new", request: { kind: "tiny", data: two, afterMs: 0 } },
    ];
    const context = { owner: detached, tag: "t" };
    apply(
      replica,
      inboxPushOperation(
        requests.map((asked, number) => ({ number, operation: operationOf(asked, context) })),
      ),
    );
    assert.deepEqual(
      replica.stack.inbox.refusalsAt(5).map(([, text]) => text),
      [
        'QUEUEFULL queue "jobs" has 0 tasks and no room for 3 more; its greatest size is 2',
        'PRIORITYOUTOFRANGE priority 1 does not go into queue "jobs": it is of type fifo and takes priority 0 only',
        'PAYLOADTOOLARGE payload is 2 bytes; queue "small" allows 1',
        'PRIORITYOUTOFRANGE priority 2 does not go into queue "small": it takes 0 to 1',
        "NOKIND there is no kind of sessions named nope",
        "SESSIONTOOLONG a new session would be 2 bytes; kind tiny allows 1",
      ],
    );
  });

  test("the stored error text for too many task groups does not change", () =>
    withLimits({ taskGroupsMaxCount: 1 }, async () => {
      const replica = prepared();
      const grouped = ["a", "b"].map((group, number) => {
        const request = { queue: "jobs", payload: Buffer.alloc(1), group };
        return { number, operation: queueOperation("queue.push", request, detached) };
      });
      apply(replica, inboxPushOperation(grouped));
      assert.deepEqual(replica.stack.inbox.refusalsAt(3), [
        [1, 'QUEUEFULL queue "jobs" has tasks in 1 groups, the limit'],
      ]);
    }));

  test("forget removes the errors of one log entry and is safe to repeat", () => {
    const replica = prepared();
    const { inbox } = replica.stack;
    const { digest } = replica.state;
    apply(replica, pushes("nope"));
    apply(replica, pushes("nope"));
    for (const position of [3, 3, 9]) apply(replica, inboxForgetOperation(position));
    assert.deepEqual([inbox.positions(), inbox.refusalsAt(3)], [[4], []]);
    inbox.clear();
    assert.equal(replica.state.digest, digest);
  });

  test("the encoding of inbox operations does not change", () => {
    assert.deepEqual(
      [hexOf(pushes("q")), hexOf(inboxForgetOperation(3))],
      ["1600000088000100000000000000264006000000280001710078", "0a00000089000000000000000840"],
    );
  });

  test("an inbox error text is printable ASCII of bounded length", () => {
    assert.equal(inboxError({ code: "NOKIND", text: "é\0\n~" }), "NOKIND ???~");
    const long = inboxError({ code: "BADVALUE", text: "é".repeat(9_000) });
    assert.equal(Buffer.byteLength(long), limits.inboxErrorMaxBytes);
  });
});
