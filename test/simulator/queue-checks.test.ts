/** The checkers of queues against scripted histories: tasks, leases, order and ends. */
import { suite } from "node:test";
import {
  ack,
  extend,
  letters,
  mortal,
  nack,
  nothing,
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
suite("the checkers of queues", () => {
  accepts("tasks that are pushed, taken in order and acknowledged", two(q))
    .did(pop(q, { count: 2 }), tasks(3, { task: 1, stamp: 1 }, { task: 2, stamp: 2 }))
    .did(ack(q, of(1, 3), of(2, 3)), settled(2))
    .did(pop(q), nothing);
  accepts("a lower priority first, though it was pushed later")
    .did(push(q, 1, { priority: 2 }), pushed(1))
    .did(push(q, 2, { priority: 1 }), pushed(2))
    .did(pop(q), tasks(3, { task: 2, stamp: 2, priority: 1 }))
    .did(ack(q, of(2, 3)), settled())
    .leftTask(q, 1, 1, "waiting");
  accepts("a lease that is over, and a task that is back at its place", firstLeased())
    .did(pop(q), tasks(20, { task: 1, stamp: 1, deliveries: 2 }))
    .did(ack(q, of(1, 3)), lost)
    .did(nack(q, of(1, 20)), settled())
    .did(
      pop(q, { count: 2 }),
      tasks(22, { task: 1, stamp: 1, deliveries: 3 }, { task: 2, stamp: 2 }),
    )
    .did(ack(q, of(1, 22), of(2, 22)), settled(2));
  accepts("a holder whose connection ends loses its tasks at once", firstLeased())
    .leaves()
    .did(pop(q), tasks(5, { task: 1, stamp: 1, deliveries: 2 }))
    .leftTask(q, 1, 1, "leased", 2)
    .leftTask(q, 2, 2, "waiting");
  accepts("a pop with an unknown outcome may have had the task", two(q))
    .lost(pop(q))
    .did(pop(q), tasks(4, { task: 2, stamp: 2 }))
    .did(pop(q), tasks(15, { task: 1, stamp: 1, deliveries: 2 }))
    .did(ack(q, of(2, 4)), lost)
    .leftTask(q, 2, 2, "waiting", 1)
    .leftTask(q, 1, 1, "leased", 2);
  accepts("an acknowledgement with an unknown outcome", firstLeased())
    .lost(ack(q, of(1, 3)))
    .leftTask(q, 2, 2, "waiting");
  accepts("a delay of a push, and of a task that was given back")
    .did(push(q, 1, { delayMs: 500 }), pushed(1))
    .did(pop(q), nothing)
    .did(pop(q), tasks(6, { task: 1, stamp: 1 }))
    .did(nack(q, of(1, 6), { delayMs: 700 }), settled())
    .did(pop(q), tasks(14, { task: 1, stamp: 1, deliveries: 2 }))
    .did(ack(q, of(1, 14)), settled());
  accepts("an extension keeps a task", firstLeased())
    .did(extend(q, of(1, 3)), settled(1, 2_000))
    .did(pop(q), tasks(11, { task: 2, stamp: 2 }))
    .did(pop(q), tasks(20, { task: 1, stamp: 1, deliveries: 2 }))
    .did(ack(q, of(2, 11)), lost)
    .did(ack(q, of(1, 20)), settled())
    .leftTask(q, 2, 2, "waiting", 1);
  accepts("deliveries that do not count", firstLeased())
    .did(nack(q, of(1, 3), { uncounted: true }), settled())
    .did(pop(q), tasks(5, { task: 1, stamp: 1 }))
    .leftTask(q, 1, 1, "leased", 1)
    .leftTask(q, 2, 2, "waiting");
  accepts("a death, among the dead letters")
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

  finds("a task that nobody pushed", /P1: phantom/).did(pop(q), tasks(1, { task: 9, stamp: 9 }));
  finds("a task of a push that was refused", /P1: phantom/, two(small))
    .did(push(small, 3), full)
    .leftTask(small, 1, 1, "waiting")
    .leftTask(small, 2, 2, "waiting")
    .leftTask(small, 3, 3, "waiting");
  finds("one push, two tasks", /P3: double effect/)
    .did(push(q, 1), pushed(1))
    .leftTask(q, 1, 1, "waiting")
    .leftTask(q, 2, 1, "waiting");
  finds("a lost task", /P4: orphan: #1/, two(q)).leftTask(q, 2, 2, "waiting");
  finds("a lost task that was taken, and given back", /P4: orphan: #1/, firstLeased())
    .did(nack(q, of(1, 3)), settled())
    .leftTask(q, 2, 2, "waiting");
  finds(
    "a task that comes back after its acknowledgement",
    /P4: acknowledged, and back/,
    firstLeased(),
  )
    .did(ack(q, of(1, 3)), settled())
    .did(pop(q), tasks(20, { task: 1, stamp: 1, deliveries: 2 }));
  finds(
    "an acknowledged task that is there at the end",
    /P4: acknowledged, and back/,
    firstLeased(),
  )
    .did(ack(q, of(1, 3)), settled())
    .leftTask(q, 1, 1, "waiting", 1)
    .leftTask(q, 2, 2, "waiting");
  finds("two holders", /P4: two holders/, firstLeased()).did(
    pop(q),
    tasks(12, { task: 1, stamp: 1, deliveries: 2 }),
  );
  finds("two holders, after an extension", /P4: two holders/, firstLeased())
    .did(extend(q, of(1, 3)), settled(1, 2_200))
    .did(pop(q), tasks(15, { task: 1, stamp: 1, deliveries: 2 }));
  finds("one lease given twice", /P4: two holders|P2/, firstLeased()).meanwhile(
    pop(q),
    tasks(3, { task: 1, stamp: 1, deliveries: 2 }),
  );
  finds(
    "an acknowledgement with a lease that somebody else has ended",
    /P2: the lease 3 .* was ended twice/,
    firstLeased(),
  )
    .did(nack(q, of(1, 3)), settled())
    .did(pop(q), tasks(6, { task: 1, stamp: 1, deliveries: 2 }))
    .did(ack(q, of(1, 3)), settled())
    .leftTask(q, 2, 2, "waiting");
  finds("a lease that holds and is refused", /P4: the lease 3 .* holds until/, firstLeased())
    .did(ack(q, of(1, 3)), lost)
    .did(push(q, 3), pushed(5))
    .leftTask(q, 1, 1, "leased", 1)
    .leftTask(q, 2, 2, "waiting")
    .leftTask(q, 5, 3, "waiting");
  finds("a delayed task that comes early", /P4: early/)
    .did(push(q, 1, { delayMs: 500 }), pushed(1))
    .did(pop(q), tasks(5, { task: 1, stamp: 1 }));
  finds("a task that was given back with a delay and comes early", /P4: early/, firstLeased())
    .did(nack(q, of(1, 3), { delayMs: 500 }), settled())
    .did(pop(q), tasks(7, { task: 1, stamp: 1, deliveries: 2 }));
  finds("a task that has expired and is handed out", /expired/)
    .did(push(q, 1, { expiryMs: 500 }), pushed(1))
    .did(pop(q), tasks(6, { task: 1, stamp: 1 }));
  finds("a later task before an earlier one", /FIFO/, two(q))
    .did(pop(q), tasks(3, { task: 2, stamp: 2 }))
    .leftTask(q, 1, 1, "waiting")
    .leftTask(q, 2, 2, "leased", 1);
  finds("a task that was given back and has lost its place", /FIFO/, firstLeased())
    .did(nack(q, of(1, 3)), settled())
    .did(push(q, 3), pushed(5))
    .did(pop(q), tasks(6, { task: 2, stamp: 2 }))
    .did(pop(q), tasks(7, { task: 1, stamp: 1, deliveries: 2 }))
    .leftTask(q, 1, 1, "leased", 2)
    .leftTask(q, 2, 2, "leased", 1)
    .leftTask(q, 5, 3, "waiting");
  finds("the wrong priority first", /FIFO/)
    .did(push(q, 1, { priority: 1 }), pushed(1))
    .did(push(q, 2, { priority: 2 }), pushed(2))
    .did(pop(q), tasks(3, { task: 2, stamp: 2, priority: 2 }))
    .leftTask(q, 1, 1, "waiting")
    .leftTask(q, 2, 2, "leased", 1);
  finds("one answer in the wrong order", /FIFO/, two(q))
    .did(pop(q, { count: 2 }), tasks(3, { task: 2, stamp: 2 }, { task: 1, stamp: 1 }))
    .did(ack(q, of(1, 3), of(2, 3)), settled(2));
  finds("a pop that finds nothing though something is there", /P4: task 1 .* a pop left it/, two(q))
    .did(pop(q), nothing)
    .leftTask(q, 1, 1, "waiting")
    .leftTask(q, 2, 2, "waiting");
  finds("a task of another priority than it was pushed with", /P7/)
    .did(push(q, 1, { priority: 1 }), pushed(1))
    .did(pop(q), tasks(2, { task: 1, stamp: 1, priority: 2 }));
  finds("deliveries that are not counted", /P4: .* was handed out as delivery 1/, firstLeased())
    .did(nack(q, of(1, 3)), settled())
    .did(pop(q), tasks(5, { task: 1, stamp: 1 }));
  finds("more deliveries than the queue allows", /P4: .* was handed out as delivery 3/)
    .did(push(mortal, 1), pushed(1))
    .did(pop(mortal), tasks(2, { task: 1, stamp: 1 }))
    .did(pop(mortal), tasks(20, { task: 1, stamp: 1, deliveries: 2 }))
    .did(pop(mortal), tasks(40, { task: 1, stamp: 1, deliveries: 3 }));
  finds("dead before its last delivery", /P4: .* is dead after 1 deliveries/)
    .did(push(mortal, 1), pushed(1))
    .did(pop(mortal), tasks(2, { task: 1, stamp: 1 }))
    .did(nack(mortal, of(1, 2)), settled())
    .did(pop(letters), tasks(4, { task: 1, stamp: 1 }))
    .did(ack(letters, of(1, 4)), settled());
  finds("dead in a queue where nothing dies", /P4: .* dead, after 5/, two(q))
    .leftTask(q, 1, 1, "dead", 5)
    .leftTask(q, 2, 2, "waiting");
  finds("forgotten on the way to the dead letters", /P4: orphan/)
    .did(push(mortal, 1), pushed(1))
    .did(pop(mortal), tasks(2, { task: 1, stamp: 1 }))
    .did(nack(mortal, of(1, 2)), settled())
    .did(pop(mortal), tasks(4, { task: 1, stamp: 1, deliveries: 2 }))
    .did(nack(mortal, of(1, 4)), settled());
});
