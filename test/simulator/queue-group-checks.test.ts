/** The queue checker on scripted histories: sizes, ids, numbers and groups. */
import { suite } from "node:test";
import {
  ack,
  buried,
  duplicate,
  numberMs,
  nack,
  of,
  pop,
  push,
  pushed,
  q,
  refused,
  setMarker,
  settled,
  small,
  tasks,
  accepts,
  finds,
  two,
  firstLeased,
} from "./state-story.ts";

const full = refused("QUEUEFULL", "");

suite("the queue checker: sizes, ids, numbers and groups", () => {
  accepts("a full queue that takes pushes again after an acknowledgement", two(small))
    .did(push(small, 3), full)
    .did(pop(small), tasks(4, { task: 1, stamp: 1 }))
    .did(ack(small, of(1, 4)), settled())
    .did(push(small, 4), pushed(6))
    .leftTask(small, 2, 2, "waiting")
    .leftTask(small, 6, 4, "waiting");
  accepts("a deduplicated push, and reuse of its id after expiry")
    .did(push(small, 1, { dedup: "d" }), pushed(1))
    .did(push(small, 2, { dedup: "d" }), duplicate(1))
    .did(pop(small), tasks(3, { task: 1, stamp: 1 }))
    .did(ack(small, of(1, 3)), settled())
    .did(push(small, 3, { dedup: "d" }), pushed(12))
    .did(pop(small), tasks(13, { task: 12, stamp: 3 }))
    .did(ack(small, of(12, 13)), settled());
  accepts("committed groups, aborted groups and groups with unknown outcomes", two(q))
    .did(push(q, 3), pushed(3))
    .did(
      pop(q, { count: 3 }),
      tasks(4, { task: 1, stamp: 1 }, { task: 2, stamp: 2 }, { task: 3, stamp: 3 }),
    )
    .group(
      [ack(q, of(1, 4)), push(q, 11), setMarker(21)],
      [settled(), pushed(7), { kind: "record", status: "created", version: 8 }],
    )
    .aborted(1, push(q, 12), ack(q, of(1, 4)))
    .lostGroup(ack(q, of(2, 4)), push(q, 13), setMarker(23))
    .lostGroup(ack(q, of(3, 4)), push(q, 14), setMarker(24))
    .leftTask(q, 3, 3, "waiting", 1)
    .leftTask(q, 7, 11, "waiting")
    .leftTask(q, 12, 13, "waiting")
    .leftMarker(13, 23);

  accepts("missing tasks after a purge with an unknown outcome", two(q)).lost({
    verb: "queue.purge",
    request: { queue: q },
  });
  accepts("a revived task whose delivery count restarts")
    .did(push(buried, 1), pushed(1))
    .did(pop(buried), tasks(2, { task: 1, stamp: 1 }))
    .did(nack(buried, of(1, 2)), settled())
    .did({ verb: "queue.revive", request: { queue: buried } }, { kind: "count", count: 1 })
    .did(pop(buried), tasks(5, { task: 1, stamp: 1 }))
    .leftTask(buried, 1, 1, "dead", 1);

  finds("a queue that exceeds its maximum size", /P8: .* allows 2 tasks, and had 3/, two(small))
    .did(push(small, 3), pushed(3))
    .leftTask(small, 1, 1, "waiting")
    .leftTask(small, 2, 2, "waiting")
    .leftTask(small, 3, 3, "waiting");
  finds("QUEUEFULL from a queue that is not full", /P4: .* a push was refused/)
    .did(push(small, 1), pushed(1))
    .did(push(small, 2), full)
    .leftTask(small, 1, 1, "waiting");
  finds("a dedup id that is accepted twice", /P3: dedup id d/)
    .did(push(small, 1, { dedup: "d" }), pushed(1))
    .did(push(small, 2, { dedup: "d" }), pushed(2))
    .did(pop(small, { count: 2 }), tasks(3, { task: 1, stamp: 1 }, { task: 2, stamp: 2 }))
    .did(ack(small, of(1, 3), of(2, 3)), settled(2));
  finds("a deduplicated push that still created a task", /P3: .* was a duplicate/)
    .did(push(small, 1, { dedup: "d" }), pushed(1))
    .did(push(small, 2, { dedup: "d" }), duplicate(1))
    .leftTask(small, 1, 1, "waiting")
    .leftTask(small, 2, 2, "waiting");
  finds("operation numbers that decrease", /P2: .* has number 4/)
    .did(push(q, 1), pushed(5))
    .did(push(q, 2), pushed(4))
    .leftTask(q, 5, 1, "waiting")
    .leftTask(q, 4, 2, "waiting");
  finds("a log time that contradicts its operation number", /log time/)
    .did(push(q, 1), pushed(1))
    .did(pop(q), tasks(3, { task: 1, stamp: 1, leaseEndsAtMs: 7 * numberMs + 1_000 }))
    .leftTask(q, 1, 1, "leased", 1);
  finds("two different responses to one request (P3)", /P3: two answers/).did(
    push(q, 1),
    pushed(1),
    {
      requestId: "r",
      answers: [
        { outcome: pushed(1), moment: 2 },
        { outcome: pushed(4), moment: 3 },
      ],
    },
  );
  finds("an aborted group whose push took effect", /half group/, firstLeased())
    .aborted(1, push(q, 11), ack(q, of(1, 9)))
    .leftTask(q, 1, 1, "waiting", 1)
    .leftTask(q, 2, 2, "waiting")
    .leftTask(q, 5, 11, "waiting");
  finds("a group whose push took effect without its acknowledgement", /half group/, firstLeased())
    .lostGroup(ack(q, of(1, 3)), push(q, 11))
    .leftTask(q, 1, 1, "waiting", 1)
    .leftTask(q, 2, 2, "waiting")
    .leftTask(q, 5, 11, "waiting");
  finds(
    "a group whose acknowledgement took effect without its push",
    /P4: orphan: #11/,
    firstLeased(),
  )
    .lostGroup(ack(q, of(1, 3)), push(q, 11))
    .leftTask(q, 2, 2, "waiting");
  finds("an aborted group whose record was written", /half group/, two(q))
    .aborted(0, ack(q, of(1, 9)), setMarker(21))
    .leftTask(q, 1, 1, "waiting")
    .leftTask(q, 2, 2, "waiting")
    .leftMarker(4, 21);
  finds("a delivery count that restarts without a revival", /P4: .* was handed out as delivery 1/)
    .did(push(buried, 1), pushed(1))
    .did(pop(buried), tasks(2, { task: 1, stamp: 1 }))
    .did(nack(buried, of(1, 2)), settled())
    .did(pop(buried), tasks(5, { task: 1, stamp: 1 }))
    .leftTask(buried, 1, 1, "dead", 1);
  finds("a committed group whose record is lost", /P1: lost update/)
    .group(
      [push(q, 1), setMarker(21)],
      [pushed(2), { kind: "record", status: "created", version: 3 }],
    )
    .leftTask(q, 2, 1, "waiting");
});
