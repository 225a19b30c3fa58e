/** The workflow verbs. A run is identified by its workflow's name and its id. */
import { limits } from "../../base/limits.ts";
import { without } from "../../base/present.ts";
import type { RunState, WorkflowSettings } from "../results/workflow-results.ts";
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
import { payload, queue, stack, task, traceparent } from "./queue-fields.ts";
import { pushErrors, pushOptions } from "./queue-verbs.ts";
import { checkKindName, checkTag } from "../text-formats.ts";
import { defineVerbs } from "./verb-facts.ts";
import { callTypes } from "../workflow-history.ts";
import { checkQuestionId, checkRunId, checkedLabel } from "../workflow-names.ts";

/** A state is stored as its index in this list, so the order must not change. */
export const runStates = ["running", "waiting", "blocked", "failed", "done", "cancelled"] as const;

export const itemStates = [
  "done",
  "failed",
  "inProgress",
  "dropped",
  "undoing",
  "undone",
  "undoFailed",
  "skipped",
  "setAside",
] as const;

/** A history stores a map as a scope. */
export const stepTypes = [...callTypes, "map"] as const;

/** The ways in which a turn can end. Each is encoded as its index in this list. */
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
 * The types of a run's pending signals: a signal, a cancellation request, or the end of a child
 * run or task. `oversized` marks a result that did not fit. A type is stored as its index here.
 */
export const runSignalTypes = [
  "signal",
  "cancel",
  "done",
  "failed",
  "cancelled",
  "removed",
  "oversized",
  "task",
  "question",
] as const;

/** The data of the entry `cancelled`, if going back has cancelled the child to replace it. */
export const replacedChild = '"replaced"';

/** The types of a run's events. A type is stored as its index here. */
export const outputTypes = ["value", "commit", "discard"] as const;

const workflow = name("workflow", "name of the workflow", {
  format: checkKindName,
  example: "order",
});
const id = text("id of the run", { format: checkRunId, example: "order-7" });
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
const input = json("input of the run, as JSON", { example: '{"sku":"pear"}' });
const output = json("the result, as JSON").optional();
const records = list(bytes("a record"), "the run's history");
const errorFields = {
  name: text("name of the error"),
  message: text("error message, including its causes"),
  code: text("error code").optional(),
  stack: stack.optional(),
};
const error = object(errorFields).optional();
const restarts = count("number of times that the run has restarted");
const waitMs = duration("maximum time to wait (default: 0)", { max: limits.waitMaxMs }).option(
  "WAIT",
);
const lastEvent = count("number of the run's last event, if it has one").optional();
const callKey = text("unique identifier of the call", {
  format: (field, label) => checkedLabel(field, label, limits.receiptMaxBytes),
});
const replyAddress = { session, restarts: restarts.with({ max: 2 ** 32 - 1 }), call: callKey };

const outputEvent = {
  number: count("number of the event; those of a run have no gaps"),
  type: choice(outputTypes, "a value, or whether the values of its attempt are kept or void"),
  step: text("name of the step, with the suffix #2 for the second call of that name"),
  attempt: count("number of the attempt"),
  first: count("number of the attempt's first event, which no other attempt shares"),
  data: json("the emitted value, as JSON").optional(),
};

const question = text("id of the question", {
  format: checkQuestionId,
  example: "add-1",
});
const questionName = text("name of the question", {
  format: (field, label) => checkedLabel(field, label, limits.callNameMaxBytes),
  example: "add",
});
const withdrawnAt = moment("when a question is withdrawn unless the run has taken it").optional();
const answer = {
  question,
  state: choice(
    ["pending", "taken", "answered", "rejected", "interrupted", "abandoned"],
    "state of the question; the last two leave its effect unknown, and only a retry of the run can still answer an interrupted one",
  ),
  output: json("the answer, as JSON").optional(),
  error: object({
    ...errorFields,
    hasNumericCode: flag("present if the code was a number").optional(),
    traitsJson: text("its class and its small members, as JSON text").optional(),
  }).optional(),
};

const pendingSignal = object({
  index: count("position among the run's signals"),
  type: choice(
    runSignalTypes,
    "a signal, a cancellation request, the way in which a child run ended, a task's reply, or a question",
  ),
  name: text("name of the signal, id of the child run, or call of the task"),
  atMs: moment("when the signal was sent"),
  data: json(
    "value of the signal, result or error of the child run, reply of the task, or grace of the cancel, as JSON",
  ).optional(),
  question: question.optional(),
  untilMs: withdrawnAt,
});

const pendingSignals = {
  atMs: moment("log time of this response"),
  sent: count("number of signals sent so far, which is also the index of the next one"),
  signals: list(pendingSignal, "signals that the run has not consumed yet"),
  questions: list(pendingSignal, "questions that the run has not taken yet").optional(),
};

const attemptCounts = json(
  "attempts within maps that have no record, as JSON: [[place, count, untilMs], …]",
  { example: "[]" },
);
const wholeHistory = object({
  count: count("number of records in the whole history"),
  checksum: count("running checksum of those records"),
})
  .with({ help: "present if the delivery may have only the last records" })
  .optional();

/** The run data that a worker receives with a run's session. */
export const deliveredRun = object({
  id,
  state,
  version,
  restarts,
  ...pendingSignals,
  attempts: attemptCounts.optional(),
  history: wholeHistory,
});

export const runningSteps = list(
  object({
    type: choice(callTypes, "the method of ctx that was called"),
    name: text("name of the call, as in steps", { max: 2 * limits.callNameMaxBytes }),
    attempt: count("number of the attempt", { min: 1 }),
    startedAtMs: count("when the attempt began, in ms since 1970"),
  }),
  `the steps that a worker is running now, at most ${limits.runningStepsMaxCount}`,
).with({ max: limits.runningStepsMaxCount });

const awaitedCall = {
  ...named,
  type: choice(callTypes, "the method of ctx that was called"),
  name: text("name of the call, as in steps"),
};

export const handledChildren = list(object(named)).with({ max: limits.runTurnItemsMaxCount });

const info = {
  ...named,
  state,
  version,
  restarts,
  createdAtMs: moment("when the run was started"),
  endedAtMs: moment("when the run failed, completed or was cancelled").optional(),
  dueAtMs: moment(
    "when the run is next due for a worker, unless a signal wakes it earlier",
  ).optional(),
  cancelRequested: flag("whether cancellation has been requested"),
  error: error.with({ help: "reason why the run failed, is blocked or has timed out" }),
  parent: object(named).optional(),
  cursor: text("value to pass as AFTER to list the following runs"),
  runningSteps: runningSteps.optional(),
  deadlineAtMs: moment("when the run is cancelled if it is still open").optional(),
  group: text("group of the run").optional(),
  waitsFor: choice(
    ["group", "children"],
    "present while the run waits for its turn in its group, or for its children before it goes back",
  ).optional(),
};

const map = text("name of the map, as in steps", {
  format: (field, label) => checkedLabel(field, label, 2 * limits.callNameMaxBytes),
  example: "pay",
});

const item = {
  key: text("key of the item, or its index if the map has no keys", {
    format: (field, label) => checkedLabel(field, label, limits.mapKeyMaxBytes),
    example: "ann",
  }),
  name: text("name of the item in ONLY of a retry"),
  state: choice(itemStates, "state of the item"),
  startedAtMs: moment("when the item began"),
  endedAtMs: moment("when its function returned or threw").optional(),
  call: text("name of the call that it waits for, or else of its last one").optional(),
  attempts: count("number of completed attempts of that call").optional(),
  error: text(
    "error message of the item, of its undo, or of an attempt that is repeated",
  ).optional(),
  cursor: count("value to pass as AFTER to list the following items"),
};

const itemCounts = {
  total: count("number of items, with those that have not started"),
  done: count("items whose function has returned"),
  failed: count("items whose function has thrown"),
  inProgress: count("items that have started and not ended"),
  dropped: count("items that a stop has ended").optional(),
  undoing: count("items whose undos have begun").optional(),
  undone: count("items whose undos have all succeeded").optional(),
  undoFailed: count("items with an undo that has failed").optional(),
  skipped: count("items that have not started again since the run went back").optional(),
  setAside: count("items that a retry has kept, and that the map has not made again").optional(),
};

const step = {
  type: choice(stepTypes, "the method of ctx that was called"),
  name: text("name of the call, with the suffix #2 for the second call of that name"),
  state: choice(
    ["waiting", "done", "timeout", "failed", "dropped", "skipped", "setAside"],
    "state of the call",
  ),
  attempts: count("number of completed attempts"),
  startedAtMs: moment("when the call began"),
  endedAtMs: moment("when the call ended").optional(),
  untilMs: moment("deadline of a waiting call, or the time of its next attempt").optional(),
  output,
  child: object(named).optional(),
  errors: list(
    object({
      atMs: moment("when the error occurred"),
      message: text("error message"),
      stack: stack.optional(),
    }),
    "failed attempts, and ignored signals",
  ),
  scope: text("name of the scope that the call belongs to").optional(),
  queue: queue.with({ help: "queue of a task" }).optional(),
  items: object(itemCounts).with({ help: "progress of a map" }).optional(),
  failedItems: list(
    object(item),
    `the first ${limits.mapShownItemsCount} items of a map that have failed, or whose undo has`,
  ).optional(),
  openItems: list(
    object(item),
    `the first ${limits.mapShownItemsCount} items of a map that are in progress, or are being undone`,
  ).optional(),
};

const retryRequest = {
  ...named,
  force: flag("retry even if the run would fail again with unchanged code").featureOption(
    "retryCheck",
    "FORCE",
  ),
  from: text(
    "run this call again, and all that were made after it ended, such as charge, charge#2 or step:charge",
    {
      format: (field, label) => checkedLabel(field, label, 2 * limits.callNameMaxBytes),
    },
  ).featureOption("goingBack", "FROM"),
  only: json("repeat exactly these calls, as a JSON array of their names").featureOption(
    "exactRetry",
    "ONLY",
  ),
};
const retryErrors = [
  "NORUN",
  "RUNSTATE",
  "TOOMANY",
  "SESSIONTOOLONG",
  "DATAVERSION",
  "BADJSON",
  "TOOLARGE",
] as const;

const retriedCall = {
  ...named,
  type: awaitedCall.type,
  name: step.name,
  state: choice(["done", "failed", "open"], "state of the call now"),
  effect: choice(
    ["repeat", "resume", "repeatIfChanged", "keepOrSetAside"],
    "the call runs again; a failed child goes on; it runs again if its run is replaced; or it keeps its outcome if the code makes it again, and is set aside otherwise",
  ),
  key: choice(
    ["same", "new", "newIfChanged"],
    "its idempotency key; newIfChanged depends on the results and the order of the repeated calls before it",
  ).optional(),
  losesUndo: flag(
    "present if a new key leaves the call's earlier effect without its undo",
  ).optional(),
  map: text("name of the outermost map that has led to the call").optional(),
};

const settings = {
  version: version.with({ help: "default version for new runs" }),
  keepMs: duration("how long the id and result of a finished run are kept", {
    min: 1_000,
    max: limits.delayMaxMs,
  }),
  keepBytes: count(
    "maximum total size in bytes of the finished runs' histories and events, per partition (default: 256 MiB, or 4 MiB in memory)",
  ),
  maxBytes: count("maximum size of one run's history in bytes", {
    min: 1_024,
    max: limits.historyMaxBytes,
  }),
  silenceMs: duration("time without contact after which a worker loses its runs", {
    min: limits.silenceMinMs,
    max: limits.delayMaxMs,
  }),
  eventsBytes: count("size in bytes of the events that one run keeps (default: 1 MiB)", {
    min: 1_024,
    max: limits.runEventsMaxBytes,
  }).optional(),
  keepFailedMs: duration("how long a failed run is kept (default: no limit)", {
    max: limits.delayMaxMs,
  }).optional(),
  keepFailedCount: count(
    "how many failed runs each partition keeps; the oldest go (default: no limit)",
    { example: 1_000 },
  ).optional(),
};

const runsIn = (word: RunState) => count(`number of runs that are ${word}`);
export const runCounts = {
  running: runsIn("running"),
  waiting: runsIn("waiting"),
  blocked: runsIn("blocked"),
  failed: runsIn("failed"),
  done: runsIn("done"),
  cancelled: runsIn("cancelled"),
};
const definition = { workflow, ...settings, ...runCounts };

/** One call of `ctx`, as its history shows it. */
export type RunStep = ValuesOf<typeof step>;
export type OutputEvent = ValuesOf<typeof outputEvent>;
export type DeliveredRun = (typeof deliveredRun)["value"];
export type PendingSignals = ValuesOf<typeof pendingSignals>;
export type RunSignal = PendingSignals["signals"][number];
/** A workflow's settings, and its run counts by state. */
export type WorkflowInfo = ValuesOf<typeof definition>;

export const workflowDefaults: WorkflowSettings = {
  version: 1,
  keepMs: limits.runKeepDefaultMs,
  keepBytes: limits.historiesKeepDefaultBytes,
  maxBytes: limits.historyDefaultBytes,
  silenceMs: limits.silenceDefaultMs,
};

/** Whether a pending signal counts towards the run's limits, and stays over a restart or retry. */
export function isFromUser({ type }: Pick<RunSignal, "type">): boolean {
  return type === "signal" || type === "question";
}

/** Whether a run in this state continues without intervention. */
export function isOpenRun(runState: RunState): boolean {
  return runState === "running" || runState === "waiting" || runState === "blocked";
}

/** Whether a run has ended permanently. A failed run is neither open nor finished. */
export function isFinished(run: { readonly state: RunState }): boolean {
  return run.state === "done" || run.state === "cancelled";
}

const common = { group: "workflows", since: "0.5.0" } as const;

export const workflowVerbs = defineVerbs(common, {
  "workflow.start": {
    kind: "write",
    traits: { partition: "id", effect: "adds", waits: false, traced: true, level: 2 },
    help: "Start a workflow run, unless one with the same id and input exists.",
    request: {
      workflow,
      id: id.option("ID", "id of the run (default: generated)"),
      input: input.option("INPUT"),
      version: version.option(
        "VERSION",
        "code version for the run (default: the version of the last worker that started)",
      ),
      create: flag("create the workflow if no worker has defined it yet").option("CREATE"),
      parent: name("session", "for workers: the session of the parent run", {
        code: "BADSESSION",
      }).option("PARENT"),
      traceparent: traceparent.option("TRACEPARENT", "W3C trace context for the run's spans"),
      delayMs: duration("delay before the run begins", { max: limits.delayMaxMs }).featureOption(
        "timedRuns",
        "DELAY",
      ),
      timeoutMs: duration("cancel the run if it is still open this long after its delay", {
        min: 1,
        max: limits.delayMaxMs,
      }).featureOption("timedRuns", "TIMEOUT"),
      group: text("runs of one group execute one at a time, in order; it must be the id's {tag}", {
        format: checkTag,
      }).featureOption("runGroups", "GROUP"),
    },
    response: { id, created: flag("false if the run already existed") },
    errors: ["NOWORKFLOW", "EXISTS", "TOOMANY", "BADJSON", "TOOLARGE", "SESSIONTOOLONG"],
  },
  "workflow.signal": {
    kind: "write",
    traits: { partition: "id", effect: "informs", waits: false, traced: true, level: 2 },
    help: "Send a signal to a run. The signal is kept until the run's code waits for it.",
    request: {
      ...named,
      name: text("name of the signal", {
        format: (field, label) => checkedLabel(field, label, limits.callNameMaxBytes),
        example: "approved",
      }),
      data: json("value of the signal, as JSON", { example: '{"by":"ann"}' }).option("DATA"),
      start: input.featureOption(
        "signalWithStart",
        "START",
        "start the run with this JSON input if it is missing, or ends without consuming the signal",
      ),
      version: version.featureOption(
        "signalWithStart",
        "VERSION",
        "code version for a run that the signal starts",
      ),
      create: flag(
        "when starting a run, create the workflow if no worker has defined it yet",
      ).featureOption("signalWithStart", "CREATE"),
    },
    response: {
      state,
      created: flag("present if the signal has started the run").optional(),
      lastEvent: lastEvent.with({
        help: "with START: the number of the last event before the signal, if any",
      }),
    },
    errors: ["NORUN", "NOWORKFLOW", "RUNSTATE", "TOOMANY", "BADJSON", "TOOLARGE"],
  },
  "workflow.ask": {
    kind: "admin",
    since: "0.7.0",
    traits: { partition: "id", effect: "informs", waits: true, traced: false, level: 4 },
    help: "Ask a run a question, and wait for its answer. A repeat with the same request id gets the same outcome.",
    request: {
      ...named,
      name: questionName,
      data: json("value of the question, as JSON", { example: '{"sku":"pear"}' }).option("DATA"),
      timeoutMs: duration(
        "withdraw the question unless the run takes it in this time (default: 50 s)",
        {
          min: 1,
          max: limits.delayMaxMs,
        },
      ).option("TIMEOUT"),
      waitMs: waitMs.with({
        help: "maximum time to wait; with 0, only the question's id is returned (default: 60 s)",
      }),
      question: question.option(
        "QUESTION",
        "id of the question (default: the request id, or a new UUID)",
      ),
    },
    response: { ...answer, state: answer.state.optional() },
    errors: ["NORUN", "RUNSTATE", "TOOMANY", "BADJSON", "TOOLARGE"],
  },
  "workflow.answer": {
    kind: "read",
    since: "0.7.0",
    traits: { partition: "id", effect: "none", waits: true, traced: false, level: 4 },
    help: "Show the answer to an earlier question. With WAIT, block while it is pending or taken.",
    request: { ...named, question, waitMs },
    response: answer,
    errors: ["NOQUESTION", "RUNSTATE", "REQUESTDONE"],
  },
  "workflow.forget": {
    kind: "admin",
    since: "0.7.0",
    traits: { partition: "id", effect: "drains", waits: false, traced: false, level: 4 },
    help: "Free the outcome of a question before it expires. Its id then stands for a new question.",
    request: { ...named, question },
    response: { removed: flag("false if the question is unknown, or may still be answered") },
  },
  "workflow.get": {
    kind: "read",
    traits: { partition: "id", effect: "none", waits: false, traced: false, level: 2 },
    help: "Show a run, its steps and what it is waiting for.",
    request: named,
    response: {
      ...info,
      input: input.optional(),
      output,
      steps: list(
        object(step),
        "the run's steps; absent once its history has been dropped",
      ).optional(),
      signals: list(
        object({ name: text("name of the signal"), atMs: moment("when the signal was sent") }),
        "signals that the run has not consumed yet",
      ),
      questions: list(
        object({
          question,
          name: questionName,
          state: choice(["pending", "taken", "interrupted"], "state of the question"),
          untilMs: withdrawnAt,
        }),
        "questions that the run has not answered yet",
      ).optional(),
      droppedSignals: count("number of signals that a finished run has not consumed").optional(),
      lastEvent,
      cancelWaitsFor: list(
        object(awaitedCall),
        `the calls of the run or its descendants that its cancel waits for, at most ${limits.runningStepsMaxCount}`,
      ).optional(),
      warning: text(
        "present if the run lacks a worker that it needs, keepFailed has spared it, or the run that it replaced is not fully undone",
      ).optional(),
      failedCalls: list(
        step.name,
        "for a failed run: the calls to name in ONLY of a retry",
      ).optional(),
      lostUndos: list(
        step.name,
        "calls whose undo can no longer run, because of a retry",
      ).optional(),
    },
    errors: ["NORUN", "DATAVERSION"],
  },
  "workflow.items": {
    kind: "read",
    since: "0.7.0",
    traits: { partition: "id", effect: "none", waits: false, traced: false, level: 4 },
    help: "List the items of a run's map, in the order in which they have started.",
    request: {
      ...named,
      map,
      state: item.state.option("STATE", "list only items in this state"),
      after: count("cursor of the last item on the previous page").option("AFTER"),
      count: page.count,
    },
    response: { items: list(object(item)) },
    errors: ["NORUN", "RUNSTATE", "DATAVERSION"],
  },
  "workflow.item": {
    kind: "read",
    since: "0.7.0",
    traits: { partition: "id", effect: "none", waits: false, traced: false, level: 4 },
    help: "Show one item of a run's map, with its steps.",
    request: { ...named, map, key: item.key },
    response: {
      found: flag("false if no item with this key has started"),
      item: object({
        ...item,
        steps: list(object(step), "the item's steps"),
        lostUndos: list(step.name, "its calls whose undo can no longer run").optional(),
      }).optional(),
    },
    errors: ["NORUN", "RUNSTATE", "DATAVERSION"],
  },
  "workflow.result": {
    kind: "read",
    traits: { partition: "id", effect: "none", waits: true, traced: false, level: 2 },
    help: "Show the result of a run. With WAIT, block until the run is done, failed or cancelled.",
    request: { ...named, waitMs },
    response: {
      state,
      output,
      error,
      hasNextRun: flag(
        "present if a signal sent before this request starts a new run after the cancel",
      ).optional(),
    },
    errors: ["NORUN"],
  },
  "workflow.events": {
    kind: "read",
    since: "0.6.0",
    traits: { partition: "id", effect: "none", waits: true, traced: false, level: 3 },
    help: "List what the steps of a run have emitted, oldest first. With WAIT, block until there is an event or the run ends.",
    request: {
      ...named,
      after: count("event number to start after (default: 0)").option("AFTER"),
      count: page.count.with({
        help: `maximum number of events (default: ${limits.listMaxCount})`,
      }),
      waitMs,
    },
    response: {
      events: list(object(outputEvent)),
      last: count("value to pass as AFTER in the next request"),
      missed: count(
        "number of events that are no longer kept; at least 1 if AFTER is not from this run",
      ),
      more: flag("present if further events are ready").optional(),
      ended: choice(
        ["done", "failed", "cancelled"],
        "state of the run, if no event follows",
      ).optional(),
    },
    errors: ["NORUN"],
  },
  "workflow.list": {
    kind: "read",
    traits: { partition: "all", effect: "none", waits: false, traced: false, level: 2 },
    help: "List the runs of a workflow. They are ordered by partition and then oldest first, unless NEWEST is given.",
    request: {
      workflow,
      state: state.option("STATE", "list only runs in this state"),
      newest: flag("list the newest runs first, across all partitions").option("NEWEST"),
      after: text("cursor of the last run on the previous page").option("AFTER"),
      count: page.count,
      prefix: text("list only runs whose id begins with this text", {
        format: (field, start) => start === "" || checkedLabel(field, start, limits.runIdMaxBytes),
      }).featureOption("runSearch", "PREFIX"),
    },
    response: {
      runs: list(object(info)),
      next: text(
        "present if a search with PREFIX has stopped before the page was full, even with no runs: the value for AFTER that continues it",
      ).optional(),
    },
  },
  "workflow.cancel": {
    kind: "write",
    traits: { partition: "id", effect: "configures", waits: false, traced: true, level: 2 },
    help: "Ask a run to stop and to undo its completed steps.",
    request: {
      ...named,
      graceMs: duration(
        "longest wait for steps that ignore their signal, also in children (default: no limit)",
      ).featureOption("scopes", "GRACE"),
      defaultGraceMs: duration(
        "for workers: the grace of steps that have none of their own",
      ).featureOption("boundedCancel", "DEFAULTGRACE"),
    },
    response: {
      cancelled: flag("false if the run has finished, or a repeated cancel changes nothing"),
      state,
    },
    errors: ["NORUN"],
  },
  "workflow.retry": {
    kind: "write",
    traits: { partition: "id", effect: "drains", waits: false, traced: true, level: 2 },
    help: "Repeat the failed calls of a failed run, or retry a blocked run immediately. With ONLY, a failed, blocked or waiting run repeats the named calls; with FROM, it goes back to a call.",
    request: retryRequest,
    response: { state },
    errors: retryErrors,
  },
  "workflow.dryrun": {
    kind: "read",
    since: "0.7.0",
    traits: { partition: "id", effect: "none", waits: false, traced: false, level: 4 },
    help: "List the calls that a retry with the same options would repeat or set aside, without changing anything.",
    request: retryRequest,
    response: {
      calls: list(object(retriedCall), "the calls of the run, and then those of its children"),
      omitted: count(`number of calls beyond the first ${limits.dryRunCallsMaxCount}`),
      warning: text(
        "present if the retry would cancel the run, which is past its timeout",
      ).optional(),
    },
    errors: retryErrors,
  },
  "workflow.remove": {
    kind: "write",
    traits: { partition: "id", effect: "drains", waits: false, traced: false, level: 2 },
    help: "Remove a run in any state. Its steps are not undone.",
    request: named,
    response: { removed: flag("false if there is no such run") },
  },
  "workflow.definitions": {
    kind: "read",
    traits: { partition: "all", effect: "none", waits: false, traced: false, level: 1 },
    help: "List the workflows, with their settings and run counts by state.",
    request: {},
    response: { workflows: list(object(definition)) },
  },
  "workflow.define": {
    kind: "admin",
    traits: { partition: "all", effect: "configures", waits: false, traced: false, level: 2 },
    help: "Create a workflow unless it exists. Workers do this when they start.",
    request: {
      workflow,
      version: settings.version.option("VERSION"),
      keepMs: settings.keepMs.option("KEEP"),
      keepBytes: settings.keepBytes.option("KEEPBYTES"),
      maxBytes: settings.maxBytes.option("MAXBYTES"),
      silenceMs: settings.silenceMs.option("SILENCE"),
      alter: flag(
        "update the workflow if it exists; omitted settings are reset to their defaults",
      ).option("ALTER"),
      eventsBytes: settings.eventsBytes.featureOption("runEvents", "EVENTSBYTES"),
      keepFailedMs: settings.keepFailedMs.featureOption("keepFailed", "KEEPFAILED"),
      keepFailedCount: settings.keepFailedCount.featureOption("keepFailed", "KEEPFAILEDCOUNT"),
    },
    response: { created: flag("false if the workflow already existed") },
    errors: ["EXISTS", "TOOMANY"],
  },
  "workflow.delete": {
    kind: "admin",
    since: "0.6.0",
    traits: { partition: "all", effect: "drains", waits: false, traced: false, level: 3 },
    help: "Delete a workflow and its finished runs. It must have no other runs and no schedules.",
    request: { workflow },
    response: { deleted: flag("false if there is no such workflow") },
    errors: ["RUNSTATE"],
  },
  "workflow.history": {
    kind: "read",
    traits: { partition: "id", effect: "none", waits: false, traced: false, level: 2 },
    help: "Show the raw history records of a run, for replaying it.",
    request: named,
    response: { state, version, records },
    errors: ["NORUN"],
  },
  "workflow.records": {
    kind: "read",
    since: "0.7.0",
    traits: { partition: "session", effect: "none", waits: false, traced: false, level: 4 },
    help: "For workers: read a page of the history of a run that was delivered with only its last records.",
    request: {
      session,
      epoch: count("epoch of the worker that holds the run"),
      from: count("number of records before the page"),
    },
    response: { records: records.with({ help: "the next records; none after the last" }) },
    errors: ["NOSESSION", "FENCED"],
  },
  "workflow.turn": {
    kind: "write",
    traits: { partition: "session", effect: "advances", waits: false, traced: false, level: 2 },
    help: "For workers: append records to a run's history and set its next state.",
    request: {
      session,
      epoch: count("epoch of the worker that holds the run"),
      seen: count(
        "number of signals that the worker has seen; it cannot end the run if it has missed a cancel",
      ),
      records: records
        .with({ type: "payloads", max: limits.runTurnItemsMaxCount })
        .option("RECORDS", "number of records to append, followed by the records"),
      used: json("indexes of the signals that these records consume, as JSON").option("USED"),
      next: choice(runTurnEnds, "hold (default), release, restart, or the run's new state").option(
        "NEXT",
      ),
      untilMs: moment("when a waiting or blocked run is due (default: never)").option("UNTIL"),
      data: json("the run's result or error, or the input for a restart, as JSON").option("DATA"),
      version: version.option("VERSION", "new code version, when restarting"),
      final: flag("mark a failed run as not retryable").option("FINAL"),
      running: json(
        "the steps that run after this turn, as the JSON of runningSteps",
      ).featureOption("runningSteps", "RUNNING"),
      handled: json(
        "the failed children whose errors the code has received, as JSON objects with workflow and id",
      ).featureOption("handledChildren", "HANDLED"),
      output: json(
        "events to add, as JSON: [number of those before them in this delivery, [type, call, attempt, value], …]",
      ).featureOption("runEvents", "OUTPUT"),
      replies: text(
        "replies to questions, one on each line: answered, rejected, interrupted or withdrawn, the question's id, and the JSON of its answer or error",
        { example: "answered add-1 7" },
      ).featureOption("questions", "REPLIES"),
      rules: count(
        "the rules that these records rely on; only workers that announce them get the run",
        { min: 3, max: 3, example: 3 },
      ).featureOption("runRules3", "RULES"),
      attempts: attemptCounts.featureOption("maps", "ATTEMPTS"),
    },
    response: {
      ...pendingSignals,
      signals: pendingSignals.signals.with({ help: "new signals" }).optional(),
    },
    errors: ["NOSESSION", "FENCED", "SIGNALLED", "SESSIONTOOLONG"],
  },
  "workflow.carry": {
    kind: "write",
    since: "0.7.0",
    traits: { partition: "session", effect: "advances", waits: false, traced: false, level: 4 },
    help: "For workers: send a part of the first record of a run's next history. A turn that restarts the run without DATA joins the parts.",
    request: {
      session,
      epoch: count("epoch of the worker that holds the run"),
      index: count("number of parts before this one", {
        max: limits.historyMaxBytes / limits.valueMaxBytes - 1,
        example: 0,
      }),
      data: bytes("the part"),
    },
    response: { count: count("number of parts up to this one") },
    errors: ["NOSESSION", "FENCED"],
  },
  "workflow.emit": {
    kind: "admin",
    since: "0.6.0",
    traits: { partition: "all", effect: "informs", waits: false, traced: false, level: 3 },
    help: "For workers: add events to several runs. Events that a run already has are skipped.",
    request: {
      runs: json("a JSON array with [session, epoch, OUTPUT as in a turn] for each run", {
        example: "[]",
      }),
    },
    response: { count: count("number of runs that were held with their epoch") },
    errors: ["BADJSON", "BADSESSION", "TOOLARGE"],
  },
  "workflow.fail": {
    kind: "write",
    since: "0.6.0",
    traits: { partition: "session", effect: "advances", waits: false, traced: false, level: 3 },
    help: "For workers: fail a waiting run whose code has continued outside a step.",
    request: {
      session,
      data: json("the error, as JSON", { example: '{"name":"Error","message":"no"}' }),
    },
    response: { failed: flag("false if the run is not waiting") },
  },
  "workflow.pushtask": {
    kind: "write",
    since: "0.6.0",
    traits: { partition: "queue", effect: "adds", waits: false, traced: false, level: 3 },
    help: "For workers: add a task whose end is reported to a run.",
    request: { queue, payload, ...replyAddress, ...without(pushOptions, "dedup") },
    response: { task },
    errors: pushErrors,
  },
  "workflow.checktask": {
    kind: "write",
    since: "0.6.0",
    traits: { partition: "queue", effect: "drains", waits: false, traced: false, level: 3 },
    help: "For workers: ensure that a run gets a reply for its task, even if the task is lost.",
    request: {
      queue,
      ...replyAddress,
      cancel: flag("cancel the task").option("CANCEL"),
      stop: flag("cancel the task, but let a consumer that holds it settle it first").featureOption(
        "taskStops",
        "STOP",
      ),
      graceMs: duration("how long STOP waits for that consumer (default: no limit)").featureOption(
        "taskStops",
        "GRACE",
      ),
    },
    response: { pending: flag("false if the task had ended or is lost, or if STOP has ended it") },
  },
  "workflow.receipt": {
    kind: "write",
    traits: { partition: "slot", effect: "advances", waits: false, traced: false, level: 2 },
    help: "For workers: ensure that a run's atomic group is applied only once on another partition.",
    request: {
      receipt: callKey,
      slot: count("slot of one of the group's keys", { max: 16_383 }),
      untilMs: moment("deadline after which the group is rejected", { example: 1_767_225_600_000 }),
      expire: flag(
        "make an existing receipt expire at the deadline, instead of creating one",
      ).option("EXPIRE"),
      fence: flag(
        "reject groups with an earlier deadline from now on, instead of creating a receipt",
      ).option("FENCE"),
    },
    response: { created: flag("false with EXPIRE or FENCE") },
    errors: ["EXISTS", "FENCED"],
  },
});
