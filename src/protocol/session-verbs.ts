/** The verbs of sessions. */
import { limits } from "../base/limits.ts";
import {
  type Field,
  bytes,
  choice,
  count,
  duration,
  flag,
  list,
  moment,
  name,
  object,
  page,
  taking,
  text,
} from "./field.ts";
import { defineVerbs } from "./verb-facts.ts";
import { deliveredRun } from "./workflow-verbs.ts";

const session = name("session", "id of the session", {
  code: "BADSESSION",
  example: "{order-7}00000000000000a1",
});
const epoch = count("epoch of its owner", { example: 161 });
const kind = name("kind", "kind of the session, by name", { example: "checkout" });
const kinds = list(kind, "kinds, joined by commas").with({
  type: "kinds",
  min: 1,
  max: limits.kindsMaxCount,
});
const state = choice(["active", "stored", "dead"], "state of the session");
const repeats = count("deliveries so far", { example: 1 });
const createdAtMs = moment("when it was opened");
const afterMs = duration("instead of the kind's delay; 0 = at once", { max: limits.delayMaxMs });
const records = list(bytes("a record"), "its records, in order");
const traceparent = text("W3C trace context, given with each delivery").optional();
const length = {
  recordsCount: count("its records", { example: 2 }),
  bytes: count("bytes of its records", { example: 10 }),
};
const signals = list(
  object({ record: bytes("its record"), atMs: moment("when it was sent") }),
  "signals with a record that wait for the end of this delivery, if any",
).optional();
const putOff = {
  status: choice(["stored", "dead"], "stored, or dead after its last repeat"),
  dueAtMs: moment("when it comes back"),
};
const info = {
  session,
  kind,
  state,
  epoch,
  repeats,
  createdAtMs,
  dueAtMs: moment("active: when it counts as hung; stored: when it is due; dead: 0"),
  ...length,
  lastError: text("why its last delivery failed, or why it is dead").optional(),
};
const kindSettings = {
  number: count("number of the kind"),
  delayMs: duration("delay of a stored session"),
  spreadMs: duration("random spread of the delay"),
  maxRepeats: count("deliveries after which a session is dead; 0 = never"),
  maxBytes: count("bytes of its records, at most"),
  silenceMs: duration("silence after which an active one counts as hung"),
};
const kindInfo = object({ kind, ...kindSettings, closed: flag("it takes no new sessions") });
const failures = count("deliveries in a row that ended with a retry, if any").optional();
const run = deliveredRun.with({ help: "only for the worker of a workflow" }).optional();
const ofKind = kind.option("KIND", "only if the session has this kind");

/** How a turn ends. The index is the byte in the operation. */
export const turnEnds = ["hold", "sleep", "retry", "release", "dead", "delete"] as const;

/** Errors of the verbs that name an epoch. */
const held = ["NOSESSION", "FENCED", "REPEATLIMIT"] as const;

const group = { group: "sessions", since: "0.2.0" } as const;

export const sessionVerbs = defineVerbs(group, {
  "session.new": {
    kind: "write",
    help: "Opens a session.",
    request: {
      kind: kind.with({ help: "decides handler, delays and limits" }),
      data: bytes("its first record").option("DATA"),
      tag: text("puts it on the partition of this {tag}", { example: "order-7" }).option("TAG"),
      detached: flag("outlives the connection, as every session over HTTP does").option("DETACHED"),
      afterMs: afterMs.option("AFTER", "hands it to its handler after this time; 0 = at once"),
      traceparent: traceparent.option("TRACEPARENT"),
    },
    response: { session, epoch },
    errors: ["NOKIND", "KINDCLOSED", "SESSIONTOOLONG"],
  },
  "session.append": {
    kind: "write",
    help: "Adds a record.",
    request: { session, epoch, data: bytes("the record") },
    response: { ...length, signals },
    errors: [...held, "SESSIONTOOLONG"],
  },
  "session.replace": {
    kind: "write",
    help: "Drops the records so far and keeps this one.",
    request: { session, epoch, data: bytes("the record") },
    response: { ...length, signals },
    errors: [...held, "SESSIONTOOLONG"],
  },
  "session.touch": {
    kind: "write",
    help: "Its owner is alive: its silence begins anew. In MULTI: nothing is applied unless the epoch holds.",
    request: { session, epoch },
    response: { dueAtMs: moment("when it counts as hung"), signals },
    errors: held,
  },
  "session.delete": {
    kind: "write",
    help: "The session is done; it goes.",
    request: { session, epoch },
    response: { deleted: flag("true") as Field<true> },
    errors: held,
  },
  "session.store": {
    kind: "write",
    help: "Puts the session off; its handler gets it when it is due.",
    request: {
      session,
      epoch,
      afterMs: afterMs.option("AFTER"),
      reason: text("why it failed; kept as its last error").option("REASON"),
    },
    response: putOff,
    errors: held,
  },
  "session.turn": {
    kind: "write",
    since: "0.5.0",
    help: "Adds records and says what comes next, in one write. New records and a sleep reset the repeats.",
    request: {
      session,
      epoch,
      records: records
        .with({ type: "payloads", min: 1, max: limits.sessionRecordsMaxCount })
        .option("RECORDS", "the number of records to add, then each of them"),
      replace: flag("drops the records so far").option("REPLACE"),
      next: choice(
        turnEnds,
        "hold (default); sleep; retry after a failure; release without counting the delivery; dead; delete",
      ).option("NEXT"),
      afterMs: afterMs.option("AFTER", "when it comes back after sleep, retry or release (0)"),
      reason: text("with retry or dead: kept as its last error").option("REASON"),
      seen: count("refused if more than so many signals with a record wait").option("SEEN"),
    },
    response: {
      status: choice(["active", "stored", "dead", "deleted"], "state of the session now"),
      dueAtMs: info.dueAtMs,
      ...length,
      signals,
    },
    errors: [...held, "SESSIONTOOLONG", "SIGNALLED"],
  },
  "session.signal": {
    kind: "write",
    since: "0.4.0",
    help: "Wakes a stored session. An active one shows the signal to its owner, and is woken when it is stored.",
    request: { session, data: bytes("a record to add").option("DATA"), kind: ofKind },
    response: { woken: flag("false if it is active, and the signal waits") },
    errors: ["NOSESSION", "REPEATLIMIT", "SESSIONTOOLONG"],
  },
  "session.take": {
    kind: "take",
    help: "Takes due sessions, as their handler. With WAIT it waits for the first.",
    request: { kinds, ...taking },
    response: {
      sessions: list(
        object({ session, epoch, kind, repeats, createdAtMs, records, traceparent, failures, run }),
      ),
    },
    errors: ["NOKIND"],
  },
  "session.get": {
    kind: "read",
    help: "A session with its records.",
    request: { session },
    response: { ...info, records, signals },
    errors: ["NOSESSION"],
  },
  "session.list": {
    kind: "read",
    help: "Sessions, in the order of their partitions and ids.",
    request: {
      state: state.option("STATE", "only these"),
      kind: kind.option("KIND", "only these"),
      tag: text("only those with this tag").option("TAG"),
      failed: flag("only those with a last error").option("FAILED"),
      createdBeforeMs: moment("only those opened before this").option("BEFORE"),
      steps: flag("with their records; a page then ends at 4 MiB").option("STEPS"),
      after: session.option("AFTER", "those behind this one"),
      count: page.count,
    },
    response: { sessions: list(object({ ...info, records: records.optional(), signals })) },
    errors: ["NOKIND"],
  },
  "session.revive": {
    kind: "admin",
    help: "A dead session is due again.",
    request: { session },
    response: putOff,
    errors: ["NOSESSION", "NOTDEAD"],
  },
  "session.remove": {
    kind: "write",
    since: "0.5.0",
    help: "Removes a session in any state. Its owner loses it.",
    request: { session, kind: ofKind },
    response: { removed: flag("false if there is no such session") },
    errors: ["NOSESSION"],
  },
  "session.createkind": {
    kind: "admin",
    since: "0.5.0",
    help: "Creates a kind unless it exists. A kind in a node's configuration keeps its settings.",
    request: {
      kind,
      number: kindSettings.number.option("NUMBER", "its identity; default: derived from the name"),
      delayMs: kindSettings.delayMs.option("DELAY"),
      spreadMs: kindSettings.spreadMs.option("SPREAD"),
      maxRepeats: kindSettings.maxRepeats.option("REPEATS"),
      maxBytes: kindSettings.maxBytes.option("MAXBYTES"),
      silenceMs: kindSettings.silenceMs.option("SILENCE"),
      alter: flag("an existing kind takes these settings, defaults included").option("ALTER"),
    },
    response: { created: flag("false if it was there") },
    errors: ["EXISTS", "TOOMANY"],
  },
  "session.closekind": {
    kind: "admin",
    since: "0.4.0",
    help: "The kind takes no new sessions; those that are there stay and are delivered.",
    request: {
      kind: kind.with({ help: "until it is created again, or a node that names it starts" }),
    },
    response: { closed: flag("false if it was closed already") },
    errors: ["NOKIND"],
  },
  "session.kinds": {
    kind: "read",
    help: "The kinds of sessions.",
    request: {},
    response: { kinds: list(kindInfo) },
  },
});
