/**
 * The messages that shell commands print: a confirmation for a write, a line for an empty list, and
 * the reason for a failure. A verb without an entry here prints the fields of its response.
 */
import { shown } from "../../base/shown-value.ts";
import type { RecordStatusResponse, ResponseOf, Verb } from "../../protocol/verbs/requests.ts";
import { runText } from "../../protocol/workflow-names.ts";
import { isOpenRun } from "../../protocol/verbs/workflow-fields.ts";
import { counted, momentText } from "../output.ts";
import { errorText } from "../repl/run-text.ts";
import { shellWord } from "../../base/shell-word.ts";
import type { Values } from "./values.ts";

/** A sentence, a failure with exit code 1, or `undefined` if the response is to be printed. */
export type Outcome = string | { readonly failure: string } | undefined;

type Outcomes = { readonly [V in Verb]?: (response: ResponseOf<V>, given: Values) => Outcome };

const queue = (given: Values) => `queue ${shown(given["queue"])}`;
const task = (given: Values) =>
  given["key"] === undefined
    ? `task ${String(given["task"])} of ${queue(given)}`
    : `task with key ${shown(given["key"])} in ${queue(given)}`;
const record = (given: Values) => `record ${shown(given["key"])}`;
const session = (given: Values) => `session ${shown(given["session"])}`;
const kind = (given: Values) => `kind ${shown(given["kind"])}`;
const schedule = (given: Values) => `schedule ${shown(given["schedule"])}`;
const run = ({ workflow, id }: Values) => runText({ workflow: String(workflow), id: String(id) });
const tasks = (count: number) => counted(count, "task");

/** A confirmation if the verb succeeded, otherwise a "not found" failure. */
function found(isDone: boolean, verb: string, thing: string): Outcome {
  return isDone ? `${verb} ${thing}.` : { failure: `there is no ${thing}` };
}

/** A confirmation if the verb changed something, otherwise an "Already …" note. */
function changed(isDone: boolean, verb: string, thing: string): string {
  return isDone ? `${verb} ${thing}.` : `Already ${verb.toLowerCase()}: ${thing}.`;
}

function defined(isCreated: boolean, thing: string, { alter }: Values): string {
  return isCreated || alter === undefined
    ? changed(isCreated, "Created", thing)
    : `Altered ${thing}.`;
}

function settled(verb: string) {
  return ({ settled: count, lost }: ResponseOf<"queue.ack">): Outcome => {
    const text = `${verb} ${tasks(count)}`;
    return lost.length === 0
      ? `${text}.`
      : { failure: `${text}; the leases of these tasks were lost: ${lost.join(", ")}` };
  };
}

function written({ status, version }: RecordStatusResponse, given: Values): Outcome {
  if (status === "created" || status === "updated")
    return `${status === "created" ? "Created" : "Updated"} ${record(given)}; its version is ${version}.`;
  if (status === "deleted" || version === 0)
    return found(status === "deleted", "Deleted", record(given));
  return { failure: `${record(given)} exists with version ${version}; nothing was changed` };
}

function resultOutcome({ state, error }: ResponseOf<"workflow.result">, given: Values): Outcome {
  if (state === "done") return undefined;
  const cause = error === undefined ? "" : `: ${errorText(error)}`;
  if (isOpenRun(state))
    return { failure: `${run(given)} has no result yet; it is ${state}${cause}` };
  return {
    failure: `${run(given)} ${state === "failed" ? "has failed" : "was cancelled"}${cause}`,
  };
}

function answerOutcome(
  { question, state, error }: ResponseOf<"workflow.ask">,
  given: Values,
): Outcome {
  if (state === "answered") return undefined;
  if (state === undefined) return `Asked ${run(given)}; the question's id is ${question}.`;
  if (state === "rejected")
    return { failure: `${run(given)} has rejected the question: ${errorText(error)}` };
  const option = "name" in given ? `--question ${shellWord(question)}` : "--wait 1m";
  const advice =
    state === "abandoned" ? "" : `; to wait for the answer, repeat the command with ${option}`;
  return { failure: (errorText(error) ?? `the question is ${state}`) + advice };
}

function duplicate({ key, dedup }: Values, earlier: number): string {
  const used = [key && "key", dedup && "dedup id"].filter(Boolean).join(" or ");
  return `Pushed nothing: the ${used} was already used by task ${earlier}.`;
}

const outcomes: Outcomes = {
  "record.set": written,
  "record.delete": written,
  "record.get": ({ value }, given) =>
    value === null ? found(false, "", record(given)) : undefined,

  "queue.create": ({ created }, given) => changed(created, "Created", queue(given)),
  "queue.alter": (_, given) => `Altered ${queue(given)}.`,
  "queue.delete": ({ deleted }, given) => found(deleted, "Deleted", queue(given)),
  "queue.push": (pushed, given) =>
    pushed.duplicate
      ? duplicate(given, pushed.task)
      : `Pushed task ${pushed.task} to ${queue(given)}.`,
  "queue.pushmany": (pushed, given) =>
    pushed.duplicate
      ? duplicate(given, pushed.task)
      : `Pushed ${tasks([given["payloads"]].flat().length)} to ${queue(given)}; the first is task ${pushed.task}.`,
  "queue.ack": settled("Acknowledged"),
  "queue.nack": settled("Released"),
  "queue.extend": settled("Extended the lease of"),
  "queue.progress": settled("Set the progress of"),
  "queue.update": (_, given) => `Updated ${task(given)}.`,
  "queue.cancel": ({ cancelled }, given) =>
    found(cancelled, "Cancelled", [given["state"], task(given)].join(" ").trim()),
  "queue.move": (_, given) => `Moved ${task(given)}.`,
  "queue.purge": ({ count }, given) =>
    `Dropped ${tasks(count)}${given["state"] === "done" ? " and all results and events" : ""} from ${queue(given)}.`,
  "queue.revive": ({ count }, given) =>
    (given["task"] ?? given["key"]) === undefined
      ? `Revived ${tasks(count)} in ${queue(given)}.`
      : found(count > 0, "Revived", `dead ${task(given)}`),
  "queue.retry": ({ count }, given) => `Retrying ${tasks(count)} in ${queue(given)} now.`,
  "queue.pause": (response, given) => changed(response.changed, "Paused", queue(given)),
  "queue.resume": (response, given) => changed(response.changed, "Resumed", queue(given)),

  "session.new": (opened) =>
    `Opened session ${JSON.stringify(opened.session)} with epoch ${opened.epoch}.`,
  "session.append": (_, given) => `Added a record to ${session(given)}.`,
  "session.replace": (_, given) => `Replaced the records of ${session(given)}.`,
  "session.touch": ({ dueAtMs }, given) =>
    `Extended ${session(given)} until ${momentText(dueAtMs)}.`,
  "session.delete": (_, given) => `Deleted ${session(given)}.`,
  "session.store": ({ status, dueAtMs }, given) =>
    `Stored ${session(given)}; it is ${status === "dead" ? "dead" : `due at ${momentText(dueAtMs)}`}.`,
  "session.signal": (_, given) => `Sent a signal to ${session(given)}.`,
  "session.revive": (_, given) => `Revived ${session(given)}.`,
  "session.remove": ({ removed }, given) => found(removed, "Removed", session(given)),
  "session.createkind": ({ created }, given) => defined(created, kind(given), given),
  "session.closekind": ({ closed }, given) => changed(closed, "Closed", kind(given)),

  "workflow.start": ({ id, created }, given) => changed(created, "Started", run({ ...given, id })),
  "workflow.signal": ({ created }, given) =>
    `Sent signal ${shown(given["name"])} to ${created ? "the new " : ""}${run(given)}.`,
  "workflow.item": ({ item }, given) =>
    item === undefined
      ? {
          failure: `map ${shown(given["map"])} has not started an item with the key ${shown(given["key"])}`,
        }
      : undefined,
  "workflow.result": resultOutcome,
  "workflow.ask": answerOutcome,
  "workflow.answer": answerOutcome,
  "workflow.forget": ({ removed }, given) =>
    found(removed, "Removed", `outcome of question ${shown(given["question"])}`),
  "workflow.cancel": ({ cancelled, state }, given) =>
    cancelled
      ? `Asked ${run(given)} to stop.`
      : `Nothing to do: ${run(given)} is ${state === "done" || state === "cancelled" ? state : "being cancelled"}.`,
  "workflow.retry": ({ state }, given) => `Retried ${run(given)}; it is ${state}.`,
  "workflow.remove": ({ removed }, given) => found(removed, "Removed", run(given)),
  "workflow.delete": ({ deleted }, given) =>
    found(deleted, "Deleted", `workflow ${shown(given["workflow"])}`),
  "workflow.define": ({ created }, given) =>
    defined(created, `workflow ${shown(given["workflow"])}`, given),

  "definition.differences": ({ settings, schedules }) =>
    [
      ...settings.map(
        ({ setting, declared, actual }) =>
          `${setting} is ${actual}; the code has declared ${declared}.`,
      ),
      ...schedules.map((name) => `Schedule ${shown(name)} has been edited.`),
    ].join(" ") || "Nothing differs from the code's declarations.",

  "schedule.create": ({ created }, given) =>
    `${created ? "Created" : "Replaced"} ${schedule(given)}.`,
  "schedule.pause": (response, given) => changed(response.changed, "Paused", schedule(given)),
  "schedule.resume": (response, given) => changed(response.changed, "Resumed", schedule(given)),
  "schedule.delete": ({ deleted }, given) => found(deleted, "Deleted", schedule(given)),
  "schedule.run": (made, given) =>
    `Fired ${schedule(given)}; it created ${made.id === undefined ? (made.task === null ? "session" : "task") : "run"} ${made.id ?? made.task ?? made.session}.`,
};

export function outcomeOf(verb: string, response: object, given: Values): Outcome {
  return outcomes[verb as Verb]?.(response as never, given);
}

/** Hints for a list that is empty although no filter was given. */
const remedies: Readonly<Partial<Record<string, string>>> = {
  "queue.list": "Create one with: truba queue create NAME",
  "queue.peek": "Only waiting tasks are shown; try --state any.",
  "queue.pop": "Wait for one with --wait 30s.",
  "session.list": "Open one with: truba session new KIND",
  "session.kinds": "Create one with: truba session createkind KIND",
  "workflow.list": "Start one with: truba workflow start WORKFLOW",
  "workflow.definitions": "A worker defines its workflows when it starts.",
  "schedule.list": "See how to create one: truba schedule create --help",
  "record.list": "Write one with: truba record set KEY VALUE",
};

/** The line for an empty list. `items` is the name of the list in the response. */
export function emptyText(verb: string, items: string, isFiltered: boolean): string {
  return isFiltered ? `No ${items} match.` : `No ${items}. ${remedies[verb] ?? ""}`.trimEnd();
}
