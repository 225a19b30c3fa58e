/** The queue checker on scripted histories: tasks, leases, order and completion. */
import { suite } from "node:test";
import {
  ack,
  extend,
  letters,
  mortal,
  nack,
  nothing,
  numberMs,
  of,
  pop,
  push,
  pushed,
  q,
  refused,
  settled,
  small,
  tasks,
  accepts,
  finds,
  two,
  firstLeased,
} from "./state-story.ts";

const lost = refused("LEASELOST", "");
const full = refused("QUEUEFULL", "");
/** Task 1 in its second delivery, with a lease of this length. */
const second = (lease: number, leaseMs: number) => {
  const leaseEndsAtMs = lease * numberMs + leaseMs;
  return tasks(lease, { task: 1, stamp: 1, deliveries: 2, leaseMs, leaseEndsAtMs });
};

suite("the queue checker", () => {
  accepts("tasks that are pushed, popped in order and acknowledged", two(q))
    .did(pop(q, { count: 2 }), tasks(3, { task: 1, stamp: 1 }, { task: 2, stamp: 2 }))
    .did(ack(q, of(1, 3), of(2, 3)), settled(2))
    .did(pop(q), nothing);
  accepts("a later task with a lower priority number being delivered first")
    .did(push(q, 1, { priority: 2 }), pushed(1))
    .did(push(q, 2, { priority: 1 }), pushed(2))
    .did(pop(q), tasks(3, { task: 2, stamp: 2, priority: 1 }))
    .did(ack(q, of(2, 3)), settled())
    .leftTask(q, 1, 1, "waiting");
  accepts("a task that returns to its position when its lease expires", firstLeased())
    .did(pop(q), second(20, 2_000))
    .did(ack(q, of(1, 3)), lost)
    .did(nack(q, of(1, 20)), settled())
    .did(
      pop(q, { count: 2 }),
      tasks(
        22,
        { task: 1, stamp: 1, deliveries: 3, leaseMs: 2_000, leaseEndsAtMs: 4_200 },
        { task: 2, stamp: 2 },
      ),
    )
    .did(ack(q, of(1, 22), of(2, 22)), settled(2));
  accepts("immediate redelivery after a task's holder disconnects", firstLeased())
    .leaves()
    .did(pop(q), tasks(5, { task: 1, stamp: 1, deliveries: 2 }))
    .leftTask(q, 1, 1, "leased", 2)
    .leftTask(q, 2, 2, "waiting");
  accepts("a task that was leased by a pop with an unknown outcome", two(q))
    .lost(pop(q))
    .did(pop(q), tasks(4, { task: 2, stamp: 2 }))
    .did(pop(q), tasks(15, { task: 1, stamp: 1, deliveries: 2 }))
    .did(ack(q, of(2, 4)), lost)
    .leftTask(q, 2, 2, "waiting", 1)
    .leftTask(q, 1, 1, "leased", 2);
  accepts("an acknowledgement with an unknown outcome", firstLeased())
    .lost(ack(q, of(1, 3)))
    .leftTask(q, 2, 2, "waiting");
  accepts("delayed pushes and delayed nacks")
    .did(push(q, 1, { delayMs: 500 }), pushed(1))
    .did(pop(q), nothing)
    .did(pop(q), tasks(6, { task: 1, stamp: 1 }))
    .did(nack(q, of(1, 6), { delayMs: 700 }), settled())
    .did(pop(q), tasks(14, { task: 1, stamp: 1, deliveries: 2 }))
    .did(ack(q, of(1, 14)), settled());
  accepts("a task that stays leased after an extension", firstLeased())
    .did(extend(q, of(1, 3)), settled(1, 2_000))
    .did(pop(q), tasks(11, { task: 2, stamp: 2 }))
    .did(pop(q), second(20, 2_000))
    .did(ack(q, of(2, 11)), settled())
    .did(ack(q, of(1, 20)), settled());
  accepts("a late acknowledgement of a task that nobody else has got", firstLeased())
    .did(push(q, 3), pushed(20))
    .did(ack(q, of(1, 3)), settled())
    .leftTask(q, 2, 2, "waiting")
    .leftTask(q, 20, 3, "waiting");
  accepts("a nack that does not count as a delivery", firstLeased())
    .did(nack(q, of(1, 3), { uncounted: true }), settled())
    .did(pop(q), tasks(5, { task: 1, stamp: 1 }))
    .leftTask(q, 1, 1, "leased", 1)
    .leftTask(q, 2, 2, "waiting");
  accepts("a dead task that moves to the dead-letter queue")
    .did(push(mortal, 1), pushed(1))
    .did(pop(mortal), tasks(2, { task: 1, stamp: 1 }))
    .did(nack(mortal, of(1, 2)), settled())
    .did(pop(mortal), tasks(4, { task: 1, stamp: 1, deliveries: 2 }))
    .did(nack(mortal, of(1, 4)), settled())
    .did(pop(letters), tasks(6, { task: 1, stamp: 1 }))
    .did(ack(letters, of(1, 6)), settled());
  accepts("a task that has expired")
    .did(push(q, 1, { expiryMs: 500 }), pushed(1))
    .did(pop(q), nothing);

  finds("a task that was never pushed", /P1: phantom/).did(pop(q), tasks(1, { task: 9, stamp: 9 }));
  finds("a task from a rejected push", /P1: phantom/, two(small))
    .did(push(small, 3), full)
    .leftTask(small, 1, 1, "waiting")
    .leftTask(small, 2, 2, "waiting")
    .leftTask(small, 3, 3, "waiting");
  finds("a push that created two tasks", /P3: double effect/)
    .did(push(q, 1), pushed(1))
    .leftTask(q, 1, 1, "waiting")
    .leftTask(q, 2, 1, "waiting");
  finds("a lost task", /P4: orphan: #1/, two(q)).leftTask(q, 2, 2, "waiting");
  finds("a task that is lost after a nack", /P4: orphan: #1/, firstLeased())
    .did(nack(q, of(1, 3)), settled())
    .leftTask(q, 2, 2, "waiting");
  finds(
    "a task that is redelivered after its acknowledgement",
    /P4: acknowledged, and back/,
    firstLeased(),
  )
    .did(ack(q, of(1, 3)), settled())
    .did(pop(q), tasks(20, { task: 1, stamp: 1, deliveries: 2 }));
  finds(
    "an acknowledged task that is still in the queue at the end",
    /P4: acknowledged, and back/,
    firstLeased(),
  )
    .did(ack(q, of(1, 3)), settled())
    .leftTask(q, 1, 1, "waiting", 1)
    .leftTask(q, 2, 2, "waiting");
  finds("a task with two holders", /P4: two holders/, firstLeased()).did(
    pop(q),
    tasks(12, { task: 1, stamp: 1, deliveries: 2 }),
  );
  finds("a redelivery during an extended lease", /P4: two holders/, firstLeased())
    .did(extend(q, of(1, 3)), settled(1, 2_200))
    .did(pop(q), tasks(15, { task: 1, stamp: 1, deliveries: 2 }));
  finds("a lease that is granted twice", /P4: two holders|P2/, firstLeased()).meanwhile(
    pop(q),
    tasks(3, { task: 1, stamp: 1, deliveries: 2 }),
  );
  finds(
    "a successful acknowledgement under a lease that had ended",
    /P2: the lease 3 .* was ended twice/,
    firstLeased(),
  )
    .did(nack(q, of(1, 3)), settled())
    .did(pop(q), tasks(6, { task: 1, stamp: 1, deliveries: 2 }))
    .did(ack(q, of(1, 3)), settled())
    .leftTask(q, 2, 2, "waiting");
  finds(
    "a rejected acknowledgement under a valid lease",
    /P4: the lease 3 .* holds until/,
    firstLeased(),
  )
    .did(ack(q, of(1, 3)), lost)
    .did(push(q, 3), pushed(5))
    .leftTask(q, 1, 1, "leased", 1)
    .leftTask(q, 2, 2, "waiting")
    .leftTask(q, 5, 3, "waiting");
  finds("a late acknowledgement that is refused for no reason", /late lease 3/, firstLeased())
    .did(push(q, 3), pushed(20))
    .did(ack(q, of(1, 3)), lost);
  finds("a late extension after another delivery", /accepted after lease 20/, firstLeased())
    .did(pop(q), second(20, 2_000))
    .did(extend(q, of(1, 3)), settled(1, 3_100));
  finds("a lease that is not doubled after an expiry", /leased for 1000 ms/, firstLeased()).did(
    pop(q),
    second(20, 1_000),
  );
  finds("a lease that is doubled twice for one expiry", /leased for 4000 ms/, firstLeased()).did(
    pop(q),
    second(20, 4_000),
  );
  finds("a lease that is doubled after a nack in time", /leased for 2000 ms/, firstLeased())
    .did(nack(q, of(1, 3)), settled())
    .did(push(q, 3), pushed(5))
    .did(pop(q), second(20, 2_000));
  finds("a delayed task that is delivered early", /P4: early/)
    .did(push(q, 1, { delayMs: 500 }), pushed(1))
    .did(pop(q), tasks(5, { task: 1, stamp: 1 }));
  finds("a task that is delivered before its nack delay ends", /P4: early/, firstLeased())
    .did(nack(q, of(1, 3), { delayMs: 500 }), settled())
    .did(pop(q), tasks(7, { task: 1, stamp: 1, deliveries: 2 }));
  finds("the delivery of an expired task", /expired/)
    .did(push(q, 1, { expiryMs: 500 }), pushed(1))
    .did(pop(q), tasks(6, { task: 1, stamp: 1 }));
  finds("a task that is delivered before an earlier one", /FIFO/, two(q))
    .did(pop(q), tasks(3, { task: 2, stamp: 2 }))
    .leftTask(q, 1, 1, "waiting")
    .leftTask(q, 2, 2, "leased", 1);
  finds("a nacked task that has lost its position", /FIFO/, firstLeased())
    .did(nack(q, of(1, 3)), settled())
    .did(push(q, 3), pushed(5))
    .did(pop(q), tasks(6, { task: 2, stamp: 2 }))
    .did(pop(q), tasks(7, { task: 1, stamp: 1, deliveries: 2 }))
    .leftTask(q, 1, 1, "leased", 2)
    .leftTask(q, 2, 2, "leased", 1)
    .leftTask(q, 5, 3, "waiting");
  finds("a delivery out of priority order", /FIFO/)
    .did(push(q, 1, { priority: 1 }), pushed(1))
    .did(push(q, 2, { priority: 2 }), pushed(2))
    .did(pop(q), tasks(3, { task: 2, stamp: 2, priority: 2 }))
    .leftTask(q, 1, 1, "waiting")
    .leftTask(q, 2, 2, "leased", 1);
  finds("a pop that returns tasks in the wrong order", /FIFO/, two(q))
    .did(pop(q, { count: 2 }), tasks(3, { task: 2, stamp: 2 }, { task: 1, stamp: 1 }))
    .did(ack(q, of(1, 3), of(2, 3)), settled(2));
  finds("an empty pop although a task is ready", /P4: task 1 .* a pop left it/, two(q))
    .did(pop(q), nothing)
    .leftTask(q, 1, 1, "waiting")
    .leftTask(q, 2, 2, "waiting");
  finds("a task whose priority has changed", /P7/)
    .did(push(q, 1, { priority: 1 }), pushed(1))
    .did(pop(q), tasks(2, { task: 1, stamp: 1, priority: 2 }));
  finds("deliveries that are not counted", /P4: .* was handed out as delivery 1/, firstLeased())
    .did(nack(q, of(1, 3)), settled())
    .did(pop(q), tasks(5, { task: 1, stamp: 1 }));
  finds("more deliveries than the queue allows", /P4: .* was handed out as delivery 3/)
    .did(push(mortal, 1), pushed(1))
    .did(pop(mortal), tasks(2, { task: 1, stamp: 1 }))
    .did(pop(mortal), second(20, 2_000))
    .did(pop(mortal), tasks(40, { task: 1, stamp: 1, deliveries: 3 }));
  finds("a task that is dead before its last delivery", /P4: .* is dead after 1 deliveries/)
    .did(push(mortal, 1), pushed(1))
    .did(pop(mortal), tasks(2, { task: 1, stamp: 1 }))
    .did(nack(mortal, of(1, 2)), settled())
    .did(pop(letters), tasks(4, { task: 1, stamp: 1 }))
    .did(ack(letters, of(1, 4)), settled());
  finds("a dead task in a queue without a delivery limit", /P4: .* dead, after 5/, two(q))
    .leftTask(q, 1, 1, "dead", 5)
    .leftTask(q, 2, 2, "waiting");
  finds("a task that is lost on its way to the dead-letter queue", /P4: orphan/)
    .did(push(mortal, 1), pushed(1))
    .did(pop(mortal), tasks(2, { task: 1, stamp: 1 }))
    .did(nack(mortal, of(1, 2)), settled())
    .did(pop(mortal), tasks(4, { task: 1, stamp: 1, deliveries: 2 }))
    .did(nack(mortal, of(1, 4)), settled());
});
