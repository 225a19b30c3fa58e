/** The session verbs, with their fields and help texts. */
import { limits } from "../../base/limits.ts";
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
  taking,
  text,
} from "./field.ts";
import { damaged, stack, stackOption, traceparent } from "./queue-fields.ts";
import { checkKindName, checkTag } from "../text-formats.ts";
import { defineVerbs } from "./verb-facts.ts";
import { checkTakeableKindName } from "../workflow-names.ts";
import { deliveredRun } from "./workflow-fields.ts";

const session = name("session", "id of the session", {
  code: "BADSESSION",
  example: "{order-7}00000000000000a1",
});
const epoch = count("epoch of the session's current owner", { example: 161 });
const kind = name("kind", "name of the session kind", {
  format: checkKindName,
  example: "checkout",
});
const kinds = list(
  kind.with({ format: checkTakeableKindName }),
  "comma-separated list of session kinds",
).with({
  type: "kinds",
  min: 1,
  max: limits.kindsMaxCount,
});
const state = choice(["active", "stored", "dead"], "state of the session");
const repeats = count("number of deliveries so far", { example: 1 });
const createdAtMs = moment("when the session was opened");
const afterMs = duration(
  "delay until the session is due; 0 = immediately (default: the kind's delay)",
  { max: limits.delayMaxMs },
);
const records = list(bytes("a record"), "the session's records, in order");
const tag = text("{tag} that determines the session's partition", { format: checkTag });
const length = {
  recordsCount: count("number of records in the session", { example: 2 }),
  bytes: count("total size of the session's records in bytes", { example: 10 }),
};
const signals = list(
  object({ record: bytes("the signal's record"), atMs: moment("when the signal was sent") }),
  "signals with a record that are pending until this delivery ends; absent if there are none",
).optional();
const storedResponse = {
  status: choice(["stored", "dead"], "stored, or dead if the session has reached its repeat limit"),
  dueAtMs: moment("when the session is due again"),
};
const info = {
  session,
  kind,
  state,
  epoch,
  repeats,
  createdAtMs,
  dueAtMs: moment(
    "when an active session counts as hung, or when a stored one is due; 0 for a dead one",
  ),
  ...length,
  lastError: text("reason why the last delivery failed, or why the session is dead").optional(),
};
export const kindSettings = {
  number: count("number of the kind", { max: 0xffff_ffff }),
  delayMs: duration("default delay until a stored session is due again", {
    max: limits.delayMaxMs,
  }),
  spreadMs: duration("maximum random jitter added to the delay", { max: limits.delayMaxMs }),
  maxRepeats: count("number of deliveries after which a session is dead; 0 = unlimited", {
    max: limits.deliveriesMaxCount,
  }),
  maxBytes: count("maximum total size of a session's records in bytes", {
    max: limits.sessionMaxBytes,
  }),
  silenceMs: duration("time without a write after which an active session counts as hung", {
    min: limits.silenceMinMs,
    max: limits.delayMaxMs,
  }),
};
const kindInfo = object({
  kind,
  ...kindSettings,
  closed: flag("true if the kind accepts no new sessions"),
});
const failures = count(
  "number of consecutive deliveries that ended with a retry; absent if there are none",
).optional();
const run = deliveredRun
  .with({ help: "state of the run; present only for workflow workers" })
  .optional();
const alone = flag(
  "true if the session keeps losing its worker, so that no other work should run beside it",
).optional();
const provisional = flag(
  "true if losing this delivery does not count. With alone, send a touch with begin before starting it",
).optional();
const extras = {
  traceparent: traceparent.optional(),
  failures,
  run,
  silenceMs: kindSettings.silenceMs.optional(),
  maxBytes: count("for a run: the maximum size of its history in bytes").optional(),
  alone,
  provisional,
  once: flag("true if it must not start twice; count its delivery if you interrupt it").optional(),
  awaitsBegin: flag("true if you must send a touch with begin before starting it").optional(),
  silenceEndsAtMs: moment("with confirms: when it is lost, unless you write to it").optional(),
};
const ofKind = kind.guard("KIND", "fail unless the session has this kind");

/** The ways in which a turn can end. Each is encoded as its index in this list. */
export const turnEnds = ["hold", "sleep", "retry", "release", "dead", "delete"] as const;

/** The errors of all verbs that take an epoch. */
const ownerErrors = ["NOSESSION", "FENCED", "REPEATLIMIT"] as const;

const common = { group: "sessions", since: "0.2.0" } as const;

export const sessionVerbs = defineVerbs(common, {
  "session.new": {
    kind: "write",
    traits: { partition: "tag", effect: "adds", waits: false, traced: true },
    help: "Open a session.",
    request: {
      kind: kind.with({ help: "session kind, which determines the handler, delays and limits" }),
      data: bytes("first record of the session").option("DATA"),
      tag: tag.with({ example: "order-7" }).option("TAG"),
      detached: flag(
        "keep the session active after the connection closes; always set over HTTP",
      ).option("DETACHED"),
      afterMs: afterMs.option(
        "AFTER",
        "deliver the session to its handler after this delay; 0 = immediately",
      ),
      traceparent: traceparent.option("TRACEPARENT"),
    },
    response: { session, epoch },
    errors: ["NOKIND", "KINDCLOSED", "SESSIONTOOLONG"],
  },
  "session.append": {
    kind: "write",
    traits: { partition: "session", effect: "advances", waits: false, traced: true },
    help: "Append a record to a session.",
    request: { session, epoch, data: bytes("the record") },
    response: { ...length, signals },
    errors: [...ownerErrors, "SESSIONTOOLONG"],
  },
  "session.replace": {
    kind: "write",
    traits: { partition: "session", effect: "advances", waits: false, traced: true },
    help: "Replace all records of a session with one record.",
    request: { session, epoch, data: bytes("the record") },
    response: { ...length, signals },
    errors: [...ownerErrors, "SESSIONTOOLONG"],
  },
  "session.touch": {
    kind: "write",
    traits: { partition: "session", effect: "drains", waits: false, traced: false },
    help: "Keep a session active by restarting its silence timeout. In MULTI: abort the transaction unless the epoch is still current.",
    request: {
      session,
      epoch,
      begin: flag("For workers: a provisional delivery counts from now on").option("BEGIN"),
    },
    response: { dueAtMs: moment("when the session will count as hung"), signals },
    errors: ownerErrors,
  },
  "session.reclaim": {
    kind: "take",
    traits: { partition: "session", effect: "drains", waits: false, traced: false },
    since: "0.6.0",
    help: "For workers: after reconnecting, make this connection the owner of an active session or run. Its epoch does not change, and its silence timeout restarts.",
    request: { session, epoch },
    response: { dueAtMs: moment("when the session will count as hung"), signals },
    errors: [...ownerErrors, "NOTSUPPORTED"],
  },
  "session.delete": {
    kind: "write",
    traits: { partition: "session", effect: "settles", waits: false, traced: true },
    help: "Finish and delete a session, as its owner.",
    request: { session, epoch },
    response: {
      deleted: flag("always true") as Field<true>,
      signals: signals.with({
        help: "signals with a record that were still pending; absent if there were none",
      }),
    },
    errors: ownerErrors,
  },
  "session.store": {
    kind: "write",
    traits: { partition: "session", effect: "settles", waits: false, traced: true },
    help: "Store a session for later. It is delivered to its handler when it is due.",
    request: {
      session,
      epoch,
      afterMs: afterMs.option("AFTER"),
      reason: text("failure reason, stored as the session's last error").option("REASON"),
    },
    response: storedResponse,
    errors: ownerErrors,
  },
  "session.turn": {
    kind: "write",
    traits: { partition: "session", effect: "advances", waits: false, traced: true },
    since: "0.5.0",
    help: "Append records and set the session's next state in one write. New records or a sleep reset the repeat count.",
    request: {
      session,
      epoch,
      records: records
        .with({ type: "payloads", max: limits.sessionRecordsMaxCount })
        .option("RECORDS", "number of records to append, followed by the records"),
      replace: flag("replace the existing records instead of appending").option("REPLACE"),
      next: choice(
        turnEnds,
        "what to do with the session: hold (default), sleep, retry (after a failure), release (without counting the delivery), dead or delete",
      ).option("NEXT"),
      afterMs: afterMs.option(
        "AFTER",
        "delay until the session is due again after sleep, retry or release (default: 0; for retry 1s, doubled with each consecutive retry up to 5m)",
      ),
      reason: text("failure reason for retry or dead, stored as the session's last error").option(
        "REASON",
      ),
      stack: stackOption,
      seen: count(
        "number of signals seen; the write is rejected if more signals with a record are pending",
      ).option("SEEN"),
    },
    response: {
      status: choice(
        ["active", "stored", "dead", "deleted"],
        "state of the session after the write",
      ),
      dueAtMs: info.dueAtMs,
      ...length,
      signals,
    },
    errors: [...ownerErrors, "SESSIONTOOLONG", "SIGNALLED"],
  },
  "session.signal": {
    kind: "write",
    traits: { partition: "session", effect: "informs", waits: false, traced: true },
    since: "0.4.0",
    help: "Wake a stored session. If the session is active, its owner is shown the signal, and the session wakes as soon as it is stored.",
    request: {
      session,
      data: bytes("record to append to the session").option("DATA"),
      kind: ofKind,
    },
    response: { woken: flag("false if the session is active and the signal is pending") },
    errors: ["NOSESSION", "REPEATLIMIT", "SESSIONTOOLONG"],
  },
  "session.take": {
    kind: "take",
    traits: { partition: "all", effect: "drains", waits: true, traced: false },
    help: "Take due sessions for handling. With WAIT, block until a session is due.",
    request: { kinds, ...taking },
    response: {
      sessions: list(object({ session, epoch, kind, repeats, createdAtMs, records, ...extras })),
    },
    errors: ["NOKIND"],
  },
  "session.get": {
    kind: "read",
    traits: { partition: "session", effect: "none", waits: false, traced: false },
    help: "Show a session and its records.",
    request: { session },
    response: { ...info, records, signals, lastStack: stack.optional() },
    errors: ["NOSESSION"],
  },
  "session.list": {
    kind: "read",
    traits: { partition: "all", effect: "none", waits: false, traced: false },
    help: "List sessions, ordered by partition and id.",
    request: {
      state: state.option("STATE", "list only sessions in this state"),
      // An invalid name gets NOKIND, like any other unknown kind.
      kind: kind.with({ format: undefined }).option("KIND", "list only sessions of this kind"),
      tag: tag.option("TAG", "list only sessions with this tag"),
      failed: flag("list only sessions that have a last error").option("FAILED"),
      createdBeforeMs: moment("list only sessions opened before this time").option("BEFORE"),
      steps: flag("include each session's records; this limits a page to 4 MiB").option("STEPS"),
      after: session.option("AFTER", "session id to start after"),
      count: count("maximum number of results (100); a page has at most 1,000", { min: 1 }).option(
        "COUNT",
      ),
    },
    response: {
      sessions: list(object({ ...info, records: records.orNull().optional(), signals, damaged })),
    },
    errors: ["NOKIND"],
  },
  "session.revive": {
    kind: "admin",
    traits: { partition: "session", effect: "drains", waits: false, traced: false },
    help: "Revive a dead session, making it due immediately.",
    request: { session },
    response: storedResponse,
    errors: ["NOSESSION", "NOTDEAD"],
  },
  "session.remove": {
    kind: "write",
    traits: { partition: "session", effect: "drains", waits: false, traced: false },
    since: "0.5.0",
    help: "Remove a session in any state, even if it has an owner.",
    request: { session, kind: ofKind },
    response: { removed: flag("false if there is no such session") },
    errors: ["NOSESSION"],
  },
  "session.createkind": {
    kind: "admin",
    traits: { partition: "all", effect: "configures", waits: false, traced: false },
    since: "0.5.0",
    help: "Create a session kind unless it exists. A kind defined in a node's configuration keeps its configured settings.",
    request: {
      kind,
      number: kindSettings.number.option(
        "NUMBER",
        "number that identifies the kind (default: derived from the name)",
      ),
      delayMs: kindSettings.delayMs.option("DELAY"),
      spreadMs: kindSettings.spreadMs.option("SPREAD"),
      maxRepeats: kindSettings.maxRepeats.option("REPEATS"),
      maxBytes: kindSettings.maxBytes.option("MAXBYTES"),
      silenceMs: kindSettings.silenceMs.option("SILENCE"),
      alter: flag(
        "update the kind if it exists; omitted settings are reset to their defaults",
      ).option("ALTER"),
    },
    response: { created: flag("false if the kind already existed") },
    errors: ["EXISTS", "TOOMANY"],
  },
  "session.closekind": {
    kind: "admin",
    traits: { partition: "all", effect: "configures", waits: false, traced: false },
    since: "0.4.0",
    help: "Close a session kind to new sessions. Existing sessions are still delivered. The kind reopens when it is created again, or when a node that configures it starts.",
    request: {
      kind: kind.with({ help: "name of the session kind to close" }),
    },
    response: { closed: flag("false if the kind was already closed") },
    errors: ["NOKIND"],
  },
  "session.kinds": {
    kind: "read",
    traits: { partition: "all", effect: "none", waits: false, traced: false },
    help: "List the session kinds and their settings.",
    request: {},
    response: { kinds: list(kindInfo) },
  },
});
