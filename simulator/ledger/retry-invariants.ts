/**
 * What must hold for every retry with `only` or `from`. docs/inside/workflows.md#retry defines the
 * terms. The invariants read only a history and its `rewind` event, and none of the planner's own
 * structures, so they do not share its mistakes.
 *
 * The ledger checks them for its random workflows, and the tests for the stored histories. A node
 * does not assert them: any client may write a history, and apply must not throw.
 */
import { must } from "../../src/base/assert.ts";
import { HistoryOrder } from "../../src/protocol/history-order.ts";
import {
  type CallEvent,
  type HistoryEvent,
  keyOfCall,
  undoOfCall,
} from "../../src/protocol/workflow-history.ts";
import { CallGraph } from "../../src/machines/workflows/retry/call-graph.ts";
import {
  type CallStates,
  planFrom,
  planOnly,
  placesOfPlan,
} from "../../src/machines/workflows/retry/retry-plan.ts";

type Rewind = Extract<HistoryEvent, { event: "rewind" }>;

/** What a retry does to an event that was applied or kept until then. */
type Fate = "applied" | "kept" | "repeated";

/** An event of a call that was applied or kept before the retry. */
interface Subject {
  readonly event: CallEvent;
  readonly key: string;
  readonly place: number;
  readonly fate: Fate;
}

/** Each must be true for every subject. */
const ofEvents: Record<string, (subject: Subject, retry: Retry) => boolean> = {
  // Otherwise the next replay finds an event without a call, and blocks the run.
  "an event stays applied only together with its cause": ({ key, fate }, retry) =>
    fate !== "applied" || !retry.isSkipped(retry.causeOf(key)),

  "the outcome of a named call is repeated": ({ event, key, fate }, { named }) =>
    !named.has(key) || !isOutcome(event) || fate === "repeated",

  "only repeats no finished work but that of the named calls": ({ event, key, fate }, retry) =>
    !retry.isOnly || !isFinishedWork(event) || fate !== "repeated" || retry.named.has(key),

  "from leaves the results that the code had when it made the named call": (subject, retry) =>
    retry.isOnly ||
    !isFinishedWork(subject.event) ||
    subject.fate !== "repeated" ||
    !retry.precedesNamedCall(subject.place),

  // Otherwise the code would go on with the result of work that has been undone.
  "a result does not stay if its undo is taken back": ({ event, fate }, retry) =>
    !isFinishedWork(event) || fate === "repeated" || !retry.takesBackUndoOf(event),

  "a question that the code has taken, and its answer, are never repeated": ({ event, fate }) =>
    event.event !== "done" || event.question === undefined || fate !== "repeated",

  // After a skipped cause only the name identifies a call, and the order of namesakes may change.
  "kept work whose cause is skipped has a name of its own": ({ event, key, fate }, retry) =>
    fate !== "kept" ||
    !isFinishedWork(event) ||
    !retry.isSkipped(retry.causeOf(key)) ||
    !retry.hasNamesake(event),

  "failed attempts are not kept alone, so an open call gets all its attempts": (subject, retry) =>
    subject.fate !== "kept" || subject.event.event !== "attempt" || retry.hasLaterKept(subject),
};

/** These need the `renews` of the event, which depend on the rows of the run's children too. */
const ofKeys: typeof ofEvents = {
  // The service would take the call for a duplicate, and would not act again.
  "a finished step that is repeated gets a new idempotency key": ({ event, key, fate }, retry) =>
    fate !== "repeated" || event.type !== "step" || event.event !== "done" || retry.renews.has(key),

  // The service may have acted, and only the same key keeps it from acting twice.
  "a step in doubt keeps its idempotency key, unless it was undone": ({ event, key }, retry) =>
    event.type !== "step" ||
    !retry.renews.has(key) ||
    retry.finished.has(key) ||
    retry.hasEverUndone(event),

  "a result that stays has the idempotency key of its call": ({ event, key, fate }, { renews }) =>
    fate === "repeated" || event.event !== "done" || !renews.has(key),
};

/** Describes each violation by the retries that this history has recorded. */
export function violationsOfRetries(events: readonly HistoryEvent[]): string[] {
  return events.flatMap((event, place) =>
    event.event === "rewind"
      ? new Retry(events.slice(0, place), event)
          .violations({ ...ofEvents, ...ofKeys })
          .map((text) => `the rewind at place ${place}: ${text}`)
      : [],
  );
}

/** The same for each retry with one name that the planner would accept now, without any signal. */
export function violationsOfPlans(events: readonly HistoryEvent[]): string[] {
  const graph = new CallGraph(events);
  return graph.targets.flatMap((target) =>
    (["only", "from"] as const).flatMap((mode) => {
      const plan =
        mode === "only"
          ? planOnly(graph, recordedStates, new Set([target]))
          : planFrom(graph, recordedStates, target);
      if ("obstacle" in plan || plan.ambiguity !== undefined) return [];
      const rewind = {
        ...placesOfPlan(graph, plan),
        named: plan.named.map(({ key }) => key),
        renews: [],
        ...(mode === "only" && { isOnly: true as const }),
      };
      return new Retry(events, rewind)
        .violations(ofEvents)
        .map((text) => `${mode} ${target.key} after ${events.length} events: ${text}`);
    }),
  );
}

const recordedStates: CallStates = {
  stateOf({ type, latest }) {
    if (latest?.event === "timeout") return type === "scope" ? "failed" : "done";
    return latest?.event === "error" ? "failed" : latest?.event === "done" ? "done" : "open";
  },
  isStopped: ({ child, isDropped }) => child !== undefined && isDropped,
};

/** A history before and after one `rewind` event. */
class Retry {
  readonly isOnly: boolean;
  /** These three hold the keys of calls. */
  readonly named: ReadonlySet<string>;
  readonly renews: ReadonlySet<string>;
  readonly finished: ReadonlySet<string>;
  readonly #events: readonly HistoryEvent[];
  readonly #before: HistoryOrder;
  readonly #after: HistoryOrder;
  readonly #subjects: readonly Subject[];
  readonly #causes = new Map<string, number>();

  constructor(events: readonly HistoryEvent[], rewind: Omit<Rewind, "event" | "atMs" | "place">) {
    this.isOnly = rewind.isOnly === true;
    this.named = new Set(rewind.named);
    this.renews = new Set(rewind.renews);
    this.#events = events;
    // The `failed` event of a failed run takes effect only with the retry that follows it.
    this.#before = new HistoryOrder(
      events.at(-1)?.event === "failed" ? events.slice(0, -1) : events,
    );
    this.#after = new HistoryOrder([...events, { ...rewind, event: "rewind", atMs: 0, place: 0 }]);
    this.#subjects = [...this.#before.applied.keys(), ...this.#before.kept.keys()].flatMap(
      (place) => {
        const event = must(events[place]);
        return "type" in event
          ? { event, key: keyOfCall(event), place, fate: this.#fateOf(place) }
          : [];
      },
    );
    this.finished = new Set(
      this.#subjects.flatMap(({ event, key }) => (event.event === "done" ? key : [])),
    );
    for (const event of events) this.#noteCauses(event);
  }

  violations(invariants: typeof ofEvents): string[] {
    const ofSubjects = Object.entries(invariants).flatMap(([text, holds]) => {
      const broken = this.#subjects.find((subject) => !holds(subject, this));
      return broken === undefined ? [] : `${text} (${broken.key}, place ${broken.place})`;
    });
    const keepsSkipped = [...this.#after.kept.keys()].some(
      (place) => this.#after.applied.has(place) || !this.#wasLive(place),
    );
    return keepsSkipped
      ? ["a kept event was applied or kept, and is no longer applied", ...ofSubjects]
      : ofSubjects;
  }

  /** -1 for the start of the code, and if an older worker has recorded no cause. */
  causeOf(key: string): number {
    return this.#causes.get(key) ?? -1;
  }

  /** Whether this retry takes the event out of the order. */
  isSkipped(place: number): boolean {
    return this.#before.applied.has(place) && !this.#after.applied.has(place);
  }

  /** Whether this event was applied by the time that the code made the call which `from` names. */
  precedesNamedCall(place: number): boolean {
    const order = [...this.#before.applied.keys()];
    const rank = order.indexOf(place);
    return rank >= 0 && [...this.named].some((key) => rank <= order.indexOf(this.causeOf(key)));
  }

  hasNamesake({ type, name, occurrence }: CallEvent): boolean {
    return this.#subjects.some(
      ({ event }) => event.type === type && event.name === name && event.occurrence !== occurrence,
    );
  }

  hasLaterKept({ key, place }: Subject): boolean {
    return this.#after.keptOf(key).some((other) => other > place);
  }

  /** An undo that only loses its failed attempts is not taken back: it is still due. */
  takesBackUndoOf(call: CallEvent): boolean {
    const undo = keyOfCall(undoOfCall(call));
    return this.#subjects.some(
      ({ event, key, fate }) =>
        key === undo &&
        fate === "repeated" &&
        (event.event === "done" || this.isSkipped(this.causeOf(key))),
    );
  }

  hasEverUndone(call: CallEvent): boolean {
    const undo = keyOfCall(undoOfCall(call));
    return this.#events.some((event) => "type" in event && keyOfCall(event) === undo);
  }

  #wasLive(place: number): boolean {
    return this.#before.applied.has(place) || this.#before.kept.has(place);
  }

  #fateOf(place: number): Fate {
    if (this.#after.applied.has(place)) return "applied";
    return this.#after.kept.has(place) ? "kept" : "repeated";
  }

  #noteCauses(event: HistoryEvent): void {
    if ("type" in event && event.cause !== undefined)
      this.#causes.set(keyOfCall(event), event.cause);
    if (event.event !== "reuse") return;
    for (const [index, place] of event.places.entries())
      this.#causes.set(keyOfCall(this.#events[place] as CallEvent), must(event.causes[index]));
  }
}

function isOutcome({ event }: CallEvent): boolean {
  return event === "done" || event === "error";
}

function isFinishedWork({ event, type }: CallEvent): boolean {
  return event === "done" && ["step", "atomic", "child", "task"].includes(type);
}
