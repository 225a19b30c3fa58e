/** The verbs of workflows. A run is named by its workflow and its id. */
import { limits } from "../base/limits.ts";
import {
  type ValuesOf,
  bytes,
  choice,
  count,
  duration,
  flag,
  json,
  list,
  moment,
  name,
  object,
  page,
  text,
} from "./field.ts";
import { defineVerbs } from "./verb-facts.ts";
import { callTypes } from "./workflow-history.ts";

/** The index is the byte in a run's row. */
export const runStates = ["running", "waiting", "blocked", "failed", "done", "cancelled"] as const;
/** The state of a run. `running` includes the wait for a worker. */
export type RunState = (typeof runStates)[number];

/** How a turn ends. The index is the byte in the operation. */
export const runTurnEnds = [
  "hold",
  "release",
  "waiting",
  "blocked",
  "failed",
  "done",
  "cancelled",
  "restart",
] as const;

/**
 * What a run's inbox holds: a signal, the request to cancel it, or the end of a child. `oversized`
 * is a child's result for which the inbox had no capacity. The index is the byte in the row.
 */
export const runSignalTypes = [
  "signal",
  "cancel",
  "done",
  "failed",
  "cancelled",
  "removed",
  "oversized",
] as const;

const workflow = name("workflow", "name of the workflow", { example: "order" });
const id = text("id of the run", { example: "order-7" });
const named = { workflow, id };
const state = choice(runStates, "state of the run");
const version = count("version of the code that the run was started with", {
  min: 1,
  max: limits.workflowVersionMax,
});
const session = name("session", "id of the run's session", {
  code: "BADSESSION",
  example: "{order-7}0000000000000003",
});
const input = json("the input, as JSON", { example: '{"sku":"pear"}' });
const output = json("the result, as JSON").optional();
const records = list(bytes("a record"), "its history");
const error = object({
  name: text("name of the error"),
  message: text("its message and causes"),
  code: text("its code").optional(),
}).optional();
const restarts = count("how often it has restarted");

const inbox = {
  atMs: moment("log time of this answer"),
  sent: count("signals sent so far; the next one gets this index"),
  signals: list(
    object({
      index: count("its place among the signals of the run"),
      type: choice(runSignalTypes, "a signal, a request to cancel, or how a child ended"),
      name: text("name of the signal, or id of the child"),
      atMs: moment("when it was sent"),
      data: json("its value, or the child's result or error, as JSON").optional(),
    }),
    "unused signals",
  ),
};

/** What a worker gets with the session of a run. */
export const deliveredRun = object({ id, state, version, restarts, ...inbox });

const info = {
  ...named,
  state,
  version,
  restarts,
  createdAtMs: moment("when it was started"),
  endedAtMs: moment("when it failed, was done or was cancelled").optional(),
  dueAtMs: moment("when a worker gets it next, unless a signal comes first").optional(),
  cancelRequested: flag("a cancel was requested"),
  error: error.with({ help: "why it failed or is blocked" }),
  parent: object(named).optional(),
  cursor: text("for AFTER of a list"),
};

const step = {
  type: choice(callTypes, "the method of ctx that was called"),
  name: text("its name, with #2 for the second call of that name"),
  state: choice(["waiting", "done", "timeout", "failed", "dropped"], "state of the call"),
  attempts: count("attempts that have ended"),
  startedAtMs: moment("when it began"),
  endedAtMs: moment("when it ended").optional(),
  untilMs: moment("while it waits: its deadline, or the time of its next attempt").optional(),
  output,
  child: object(named).optional(),
  errors: list(
    object({ atMs: moment("when it happened"), message: text("the error") }),
    "failed attempts, and ignored signals",
  ),
};

const settings = {
  version: version.with({ help: "version of new runs that name none" }),
  keepMs: duration("how long the id and result of a finished run are kept", {
    min: 1_000,
    max: limits.delayMaxMs,
  }),
  keepBytes: count("bytes of finished histories that each partition keeps"),
  maxBytes: count("bytes of one history, at most", { min: 1_024, max: limits.historyMaxBytes }),
  silenceMs: duration("silence after which a worker loses its runs", {
    min: limits.silenceMinMs,
    max: limits.delayMaxMs,
  }),
};

const runsIn = (word: RunState) => count(`runs that are ${word}`);
const definition = {
  workflow,
  ...settings,
  running: runsIn("running"),
  waiting: runsIn("waiting"),
  blocked: runsIn("blocked"),
  failed: runsIn("failed"),
  done: runsIn("done"),
  cancelled: runsIn("cancelled"),
};

/** A run without its history. */
export type RunInfo = ValuesOf<typeof info>;
/** One call of `ctx`, as its history shows it. */
export type RunStep = ValuesOf<typeof step>;
export type DeliveredRun = (typeof deliveredRun)["value"];
export type RunInbox = ValuesOf<typeof inbox>;
export type RunSignal = RunInbox["signals"][number];
export type WorkflowSettings = ValuesOf<typeof settings>;
/** A workflow's settings, and its runs by state. */
export type WorkflowInfo = ValuesOf<typeof definition>;

export const workflowDefaults: WorkflowSettings = {
  version: 1,
  keepMs: limits.runKeepDefaultMs,
  keepBytes: limits.historiesKeepDefaultBytes,
  maxBytes: limits.historyDefaultBytes,
  silenceMs: limits.silenceDefaultMs,
};

/** Whether a run goes on by itself. */
export function isOpenRun(runState: RunState): boolean {
  return runState === "running" || runState === "waiting" || runState === "blocked";
}

/** Whether a run has ended for good. A failed run is neither open nor finished. */
export function isFinished(run: { readonly state: RunState }): boolean {
  return run.state === "done" || run.state === "cancelled";
}

const group = { group: "workflows", since: "0.5.0" } as const;

export const workflowVerbs = defineVerbs(group, {
  "workflow.start": {
    kind: "write",
    help: "Starts a run, unless one with this id and input exists.",
    request: {
      workflow,
      id: id.option("ID", "id of the run; default: a new one"),
      input: input.option("INPUT"),
      version: version.option("VERSION", "default: that of the workflow's last worker"),
      create: flag("creates the workflow if no worker has defined it").option("CREATE"),
      parent: name("session", "for workers: the session of the parent run", {
        code: "BADSESSION",
      }).option("PARENT"),
      traceparent: text("W3C trace context for its spans").option("TRACEPARENT"),
    },
    response: { id, created: flag("false if it existed") },
    errors: ["NOWORKFLOW", "EXISTS", "TOOMANY", "BADJSON", "TOOLARGE", "SESSIONTOOLONG"],
  },
  "workflow.signal": {
    kind: "write",
    help: "Sends a signal. It waits until the run asks for it.",
    request: {
      ...named,
      name: text("name of the signal", { example: "approved" }),
      data: json("its value, as JSON", { example: '{"by":"ann"}' }).option("DATA"),
    },
    response: { state },
    errors: ["NORUN", "RUNSTATE", "TOOMANY", "BADJSON", "TOOLARGE"],
  },
  "workflow.get": {
    kind: "read",
    help: "Shows a run with its steps, and what it waits for.",
    request: named,
    response: {
      ...info,
      input: input.optional(),
      output,
      steps: list(object(step), "absent once its history is dropped").optional(),
      signals: list(
        object({ name: text("its name"), atMs: moment("when it was sent") }),
        "unused signals",
      ),
    },
    errors: ["NORUN", "DATAVERSION"],
  },
  "workflow.result": {
    kind: "read",
    help: "Shows the result of a run. With WAIT it waits until the run is done, failed or cancelled.",
    request: {
      ...named,
      waitMs: duration("how long to wait (0)", { max: limits.waitMaxMs }).option("WAIT"),
    },
    response: { state, output, error },
    errors: ["NORUN"],
  },
  "workflow.list": {
    kind: "read",
    help: "Lists runs by partition, oldest first; or newest first.",
    request: {
      workflow,
      state: state.option("STATE", "only these"),
      newest: flag("newest first, across all partitions").option("NEWEST"),
      after: text("the cursor of the last run of the previous page").option("AFTER"),
      count: page.count,
    },
    response: { runs: list(object(info)) },
  },
  "workflow.cancel": {
    kind: "write",
    help: "Asks a run to stop and to undo its finished steps.",
    request: named,
    response: { cancelled: flag("false if it has finished, or was asked before"), state },
    errors: ["NORUN"],
  },
  "workflow.retry": {
    kind: "write",
    help: "Resumes a failed run at its failed step, or tries a blocked run now.",
    request: named,
    response: { state },
    errors: ["NORUN", "RUNSTATE"],
  },
  "workflow.remove": {
    kind: "write",
    help: "Removes a run in any state. Nothing is undone.",
    request: named,
    response: { removed: flag("false if there is no such run") },
  },
  "workflow.definitions": {
    kind: "read",
    help: "Lists the workflows, with their settings and their runs by state.",
    request: {},
    response: { workflows: list(object(definition)) },
  },
  "workflow.define": {
    kind: "admin",
    help: "Creates a workflow unless it exists. A worker does this when it starts.",
    request: {
      workflow,
      version: settings.version.option("VERSION"),
      keepMs: settings.keepMs.option("KEEP"),
      keepBytes: settings.keepBytes.option("KEEPBYTES"),
      maxBytes: settings.maxBytes.option("MAXBYTES"),
      silenceMs: settings.silenceMs.option("SILENCE"),
      alter: flag("an existing workflow gets these settings, defaults included").option("ALTER"),
    },
    response: { created: flag("false if it existed") },
    errors: ["EXISTS", "TOOMANY"],
  },
  "workflow.history": {
    kind: "read",
    help: "Shows the records of a run as they are stored, for a replay.",
    request: named,
    response: { state, version, records },
    errors: ["NORUN"],
  },
  "workflow.turn": {
    kind: "write",
    help: "For workers: adds records to a run's history and says what comes next.",
    request: {
      session,
      epoch: count("epoch of its worker"),
      seen: count("signals that the worker has seen; it cannot end the run if more were sent"),
      records: records
        .with({ type: "payloads", min: 1, max: limits.historyRecordsMaxCount })
        .option("RECORDS", "the number of records to add, then each of them"),
      used: json("indexes of the signals that these records use, as JSON").option("USED"),
      next: choice(runTurnEnds, "hold (default), release, restart, or its state").option("NEXT"),
      untilMs: moment("when a waiting or blocked run is due; default: never").option("UNTIL"),
      data: json("its result, its error, or the input of a restart, as JSON").option("DATA"),
      version: version.option("VERSION", "with restart: its new version"),
      final: flag("with failed: it cannot be retried").option("FINAL"),
    },
    response: { ...inbox, signals: inbox.signals.with({ help: "new signals" }).optional() },
    errors: ["NOSESSION", "FENCED", "SIGNALLED", "SESSIONTOOLONG"],
  },
  "workflow.receipt": {
    kind: "write",
    help: "For workers: refuses the second application of an atomic group on another partition.",
    request: {
      receipt: text("names the call", { max: limits.receiptMaxBytes }),
      slot: count("a slot of the group", { max: 16_383 }),
      untilMs: moment("the group is refused from this time on", { example: 1_767_225_600_000 }),
      expire: flag("instead, an existing receipt expires at that time").option("EXPIRE"),
      fence: flag("instead, groups with an earlier time are refused from now on").option("FENCE"),
    },
    response: { created: flag("false with EXPIRE or FENCE") },
    errors: ["EXISTS", "FENCED"],
  },
});
