/** The session checker, run on correct and faulty scripted histories. */
import { suite } from "node:test";
import type { StateCall } from "../../simulator/cluster/workloads/state-call.ts";
import type { Outcome } from "../../src/machines/outcome.ts";
import type { AnyRequest } from "../../src/protocol/verbs/requests.ts";
import {
  StateStory,
  given,
  id,
  payload,
  push,
  pushed,
  q,
  refused,
  session,
  setMarker,
  accepts,
  finds,
} from "./state-story.ts";

const open = (stamp: number): AnyRequest => ({
  verb: "session.new",
  request: { kind: "kind", data: payload(stamp), tag: "t" },
});
const append = (number: number, epoch: number, stamp: number): AnyRequest => ({
  verb: "session.append",
  request: { session: id(number), epoch, data: payload(stamp) },
});
const replace = (number: number, epoch: number, stamp: number): AnyRequest => ({
  verb: "session.replace",
  request: { session: id(number), epoch, data: payload(stamp) },
});
const touch = (number: number, epoch: number): AnyRequest => ({
  verb: "session.touch",
  request: { session: id(number), epoch },
});
const store = (number: number, epoch: number, afterMs?: number): AnyRequest => ({
  verb: "session.store",
  request: { session: id(number), epoch, ...(afterMs === undefined ? {} : { afterMs }) },
});
const remove = (number: number, epoch: number): AnyRequest => ({
  verb: "session.delete",
  request: { session: id(number), epoch },
});
const take = (count = 1): AnyRequest => ({
  verb: "session.take",
  request: { kinds: ["kind"], count },
});
const everywhere: Partial<StateCall> = { partition: -1 };

const fenced = refused("FENCED", "");
const appended = (number: number, epoch: number, recordsCount: number, dueAtMs = 0): Outcome =>
  session("appended", number, epoch, { recordsCount, dueAtMs });
const stored = (number: number, byOperation: number, dueAtMs: number): Outcome =>
  session("stored", number, byOperation, { dueAtMs });
const deleted = (number: number, epoch: number): Outcome => session("deleted", number, epoch);
const dead = (number: number, byOperation: number): Outcome => session("dead", number, byOperation);
/** Session 1 with record 1 in its first repeat, with this silence timeout. */
const givenFor = (epoch: number, silenceMs: number): Outcome => {
  const first = { session: id(1), epoch, kind: "kind", repeats: 1, createdAtMs: 0 };
  return { kind: "sessions", sessions: [{ ...first, records: [payload(1)], silenceMs }] };
};

/** Session 1 with record 1, opened by operation 1. */
const one = (): StateStory => new StateStory().did(open(1), session("created", 1, 1));
/** The same session, stored by operation 2 and due at 1,000 ms. */
const away = (): StateStory => one().did(store(1, 1), stored(1, 2, 1_000));

suite("the session checker", () => {
  accepts("a session that is written, stored, taken and deleted", one())
    .did(append(1, 1, 2), appended(1, 1, 2))
    .did(store(1, 1), stored(1, 3, 1_000))
    .did(take(), given(10, [1, 1, 1, 2]), everywhere)
    .did(replace(1, 10, 3), session("replaced", 1, 10))
    .did(append(1, 10, 4), appended(1, 10, 2))
    .did(store(1, 10), stored(1, 13, 2_000))
    .did(take(), given(20, [1, 2, 3, 4]), everywhere)
    .did(remove(1, 20), deleted(1, 20));
  accepts("a silent session owner that is fenced when it returns", one())
    .did(take(), givenFor(20, 2_000), everywhere)
    .did(append(1, 1, 2), fenced)
    .did(remove(1, 20), deleted(1, 20));
  accepts("a late write to a session that nobody else has got", one())
    .did(push(q, 3), pushed(20))
    .did(remove(1, 1), deleted(1, 1))
    .leftTask(q, 20, 3, "waiting");
  accepts("a session that is taken again after its owner disconnects", one())
    .leaves()
    .did(take(), given(3, [1, 1, 1]), everywhere)
    .did(remove(1, 3), deleted(1, 3));
  accepts("two appends with unknown outcomes, of which one took effect", one())
    .lost(append(1, 1, 2))
    .lost(append(1, 1, 3))
    .did(append(1, 1, 4), appended(1, 1, 3))
    .did(store(1, 1), stored(1, 5, 1_000))
    .did(take(), given(20, [1, 1, 1, 3, 4]), everywhere)
    .did(remove(1, 20), deleted(1, 20));
  accepts("an unacknowledged new session that a take reveals")
    .lost(open(1))
    .did(take(), given(20, [1, 1, 1]), everywhere)
    .did(remove(1, 20), deleted(1, 20));
  accepts("an unacknowledged new session that never appears")
    .lost(open(1))
    .did(take(), given(0), everywhere);
  accepts("a session take with an unknown outcome", away())
    .lost(take())
    .did(take(), given(40, [1, 2, 1]), everywhere)
    .did(remove(1, 40), deleted(1, 40));
  accepts("a session that is dead after its last repeat", away())
    .did(take(), given(10, [1, 1, 1]), everywhere)
    .did(store(1, 10), stored(1, 11, 2_000))
    .did(take(), given(20, [1, 2, 1]), everywhere)
    .did(store(1, 20), dead(1, 21))
    .did(append(1, 20, 2), refused("REPEATLIMIT", ""))
    .leftSession(1, "dead", 2, 1);
  accepts("a revived session whose repeat count restarts", away())
    .did(take(), given(10, [1, 1, 1]), everywhere)
    .did(store(1, 10), stored(1, 11, 2_000))
    .did(take(), given(20, [1, 2, 1]), everywhere)
    .did(store(1, 20), dead(1, 21))
    .did({ verb: "session.revive", request: { session: id(1) } }, stored(1, 22, 2_200))
    .did(take(), given(23, [1, 1, 1]), everywhere)
    .did(remove(1, 23), deleted(1, 23));
  accepts("sessions due in the same second, taken in the order they were stored", one())
    .did(open(2), session("created", 2, 2))
    .did(store(2, 2), stored(2, 3, 1_000))
    .did(store(1, 1), stored(1, 4, 1_000))
    .did(take(), given(10, [2, 1, 2]), everywhere)
    .did(take(), given(11, [1, 1, 1]), everywhere)
    .did(remove(1, 11), deleted(1, 11))
    .did(remove(2, 10), deleted(2, 10));
  accepts("an append that is rejected with SESSIONTOOLONG", one())
    .did(append(1, 1, 2), refused("SESSIONTOOLONG", ""))
    .did(remove(1, 1), deleted(1, 1));
  accepts("an unacknowledged group of append, push and set that a take reveals", one())
    .lostGroup(append(1, 1, 2), push(q, 11), setMarker(21))
    .did(store(1, 1), stored(1, 6, 2_000))
    .did(take(), given(20, [1, 1, 1, 2]), everywhere)
    .did(remove(1, 20), deleted(1, 20))
    .leftTask(q, 4, 11, "waiting")
    .leftMarker(5, 21);

  finds("a lost session", /P4: orphan: session/, one());
  finds("a session that is lost after a store", /P4: orphan: session/, away());
  finds("a deleted session that is taken again", /P4: deleted, and back/, one())
    .did(remove(1, 1), deleted(1, 1))
    .did(take(), given(20, [1, 1, 1]), everywhere)
    .did(remove(1, 20), deleted(1, 20));
  finds("a deleted session that still exists at the end", /P4: deleted, and back/, one())
    .did(remove(1, 1), deleted(1, 1))
    .leftSession(1, "stored", 0, 1);
  finds("a session that is taken before it is due", /P4: early/, away())
    .did(take(), given(9, [1, 1, 1]), everywhere)
    .did(remove(1, 9), deleted(1, 9));
  finds("a stored session whose delay is too short", /P4: .* it must be a whole second/, one())
    .did(store(1, 1), stored(1, 6, 1_000))
    .leftSession(1, "stored", 0, 1);
  finds("a due time that is not a whole second", /P4: .* it must be a whole second/, one())
    .did(store(1, 1), stored(1, 2, 1_100))
    .leftSession(1, "stored", 0, 1);
  finds("a session that is taken from a live owner", /P4: two owners/, one())
    .did(take(), given(9, [1, 1, 1]), everywhere)
    .did(remove(1, 9), deleted(1, 9));
  finds("a session that is taken right after its owner's touch", /P4: two owners/, one())
    .did(touch(1, 1), session("touched", 1, 1, { dueAtMs: 1_900 }))
    .did(take(), given(17, [1, 1, 1]), everywhere)
    .did(remove(1, 17), deleted(1, 17));
  finds("an epoch that is granted twice", /P4: two owners|P2/, away())
    .did(take(), given(10, [1, 1, 1]), everywhere)
    .did(take(), given(10, [1, 2, 1]), everywhere)
    .did(remove(1, 10), deleted(1, 10));
  finds("a successful write by a session's former owner", /P4: not fenced/, away())
    .did(take(), given(10, [1, 1, 1]), everywhere)
    .did(append(1, 1, 2), appended(1, 1, 2))
    .leftSession(1, "active", 1, 1, 2);
  finds("a successful write after the owner stored the session", /P4: not fenced/, away())
    .did(touch(1, 1), session("touched", 1, 1))
    .leftSession(1, "stored", 0, 1);
  finds("two stores with one epoch", /P4: .* released twice/, away())
    .meanwhile(store(1, 1), stored(1, 3, 1_000))
    .leftSession(1, "stored", 0, 1);
  finds(
    "an owner that is fenced although the session has no new owner",
    /P4: .* a write with it was refused/,
    one(),
  )
    .did(append(1, 1, 2), fenced)
    .did(push(q, 3), pushed(4))
    .leftSession(1, "active", 0, 1)
    .leftTask(q, 4, 3, "waiting");
  finds("a late write that is fenced for no reason", /no owner since epoch 1/, one())
    .did(push(q, 3), pushed(20))
    .did(append(1, 1, 2), fenced)
    .leftSession(1, "stored", 0, 1)
    .leftTask(q, 20, 3, "waiting");
  finds("a silence timeout that is not doubled", /timeout of 1000 ms/, one())
    .did(take(), givenFor(20, 1_000), everywhere)
    .did(remove(1, 20), deleted(1, 20));
  finds("a silence timeout that is doubled after a store", /timeout of 2000 ms/, away())
    .did(take(), givenFor(20, 2_000), everywhere)
    .did(remove(1, 20), deleted(1, 20));
  finds("repeats that are not counted", /P4: .* as repeat 1/, away())
    .did(take(), given(10, [1, 1, 1]), everywhere)
    .did(store(1, 10), stored(1, 11, 2_000))
    .did(take(), given(20, [1, 1, 1]), everywhere)
    .did(remove(1, 20), deleted(1, 20));
  finds("more repeats than the kind allows", /P4: .* is stored after it was stored/, away())
    .did(take(), given(10, [1, 1, 1]), everywhere)
    .did(store(1, 10), stored(1, 11, 2_000))
    .did(take(), given(20, [1, 2, 1]), everywhere)
    .did(store(1, 20), stored(1, 21, 3_000))
    .leftSession(1, "stored", 2, 1);
  finds(
    "a session that is dead before its last repeat",
    /P4: .* is dead after it was stored/,
    one(),
  )
    .did(store(1, 1), dead(1, 2))
    .leftSession(1, "dead", 0, 1);
  finds("a dead session that is taken again", /P4: .* as repeat 3|P4: dead, and back/, away())
    .lost(take())
    .did(take(), given(10, [1, 2, 1]), everywhere)
    .did(store(1, 10), dead(1, 11))
    .leftSession(1, "stored", 2, 1)
    .did(take(), given(20, [1, 3, 1]), everywhere);
  finds("an acknowledged record that is missing", /P4: records .* #2 is missing/, one())
    .did(append(1, 1, 2), appended(1, 1, 2))
    .did(store(1, 1), stored(1, 3, 1_000))
    .did(take(), given(10, [1, 1, 1]), everywhere)
    .did(remove(1, 10), deleted(1, 10));
  finds(
    "session records in the wrong order",
    /P4: records .* is record 2|P4: records .* was written before/,
    one(),
  )
    .did(append(1, 1, 2), appended(1, 1, 2))
    .did(append(1, 1, 3), appended(1, 1, 3))
    .leftSession(1, "active", 0, 1, 3, 2);
  finds("a duplicate session record", /P4: records .* twice/, one())
    .did(append(1, 1, 2), appended(1, 1, 2))
    .leftSession(1, "active", 0, 1, 2, 2);
  finds("a session record that was never written", /P1: phantom/, one()).leftSession(
    1,
    "active",
    0,
    1,
    9,
  );
  finds("a session record from a rejected append", /P1: phantom/, one())
    .did(append(1, 1, 2), refused("SESSIONTOOLONG", ""))
    .leftSession(1, "active", 0, 1, 2);
  finds(
    "an unacknowledged append that takes effect after its epoch ended",
    /P4: records .* nobody can have appended #2/,
    one(),
  )
    .lost(append(1, 1, 2))
    .did(store(1, 1), stored(1, 4, 1_000))
    .did(take(), given(10, [1, 1, 1]), everywhere)
    .leftSession(1, "active", 1, 1, 2);
  finds("session records that survive a replace", /P4: records/, one())
    .did(replace(1, 1, 2), session("replaced", 1, 1))
    .leftSession(1, "active", 0, 1, 2);
  finds("a response with the wrong record count", /P4: records .* was told 3/, one())
    .did(append(1, 1, 2), appended(1, 1, 3))
    .leftSession(1, "active", 0, 1, 2);
  finds("sessions due in the same second that are taken out of order", /start order/, one())
    .did(open(2), session("created", 2, 2))
    .did(store(2, 2), stored(2, 3, 1_000))
    .did(store(1, 1), stored(1, 4, 1_000))
    .did(take(), given(10, [1, 1, 1]), everywhere)
    .did(take(), given(11, [2, 1, 2]), everywhere)
    .did(remove(1, 10), deleted(1, 10))
    .did(remove(2, 11), deleted(2, 11));
  finds("a take that returns sessions in the wrong order", /start order/, one())
    .did(open(2), session("created", 2, 2))
    .did(store(2, 2), stored(2, 3, 1_000))
    .did(store(1, 1), stored(1, 4, 1_000))
    .did(take(2), given(10, [1, 1, 1], [2, 1, 2]), everywhere)
    .did(remove(1, 10), deleted(1, 10))
    .did(remove(2, 10), deleted(2, 10));
  finds("two new sessions with the same id", /P3: two calls opened the same session|P2/, one())
    .did(open(2), session("created", 1, 1))
    .did(remove(1, 1), deleted(1, 1));
  finds("a group whose record was written without its append", /half group/, one())
    .lostGroup(append(1, 1, 2), setMarker(21))
    .leftSession(1, "active", 0, 1)
    .leftMarker(4, 21);
  finds("an aborted group whose append took effect", /half group/, one())
    .aborted(1, append(1, 1, 2), setMarker(21))
    .leftSession(1, "active", 0, 1, 2);
});
