/**
 * Keys derived from a run. An id can be reused after `keep`, and calls repeat after a restart, so
 * each key includes the run's session number and restart count. A call whose key a retry has
 * renewed, and each further push of a task, also get the number of their renewals.
 */
import { slotOfName } from "../../../../slots/slots.ts";
import type { DeliveredSession } from "../../../../protocol/verbs/requests.ts";
import type { CallName } from "../../../../protocol/workflow-history.ts";
import { tagOfRun } from "../../../../protocol/workflow-names.ts";
import type { DeliveredRun } from "../../../../protocol/verbs/workflow-fields.ts";
import type { Renewals } from "./renewals.ts";
import { limits } from "../../../../base/limits.ts";
import { abbreviated } from "../../../../protocol/item-names.ts";

/** Only a call within a map can have a longer name. */
const undoNameMaxBytes = limits.callNameMaxBytes + " (child)".length;

export class RunKeys {
  readonly session: string;
  readonly traceparent: string | undefined;
  readonly restarts: number;
  readonly #renewals: Renewals;
  readonly #tag: string;
  /** Unique in its partition. */
  readonly #incarnation: string;
  /** Globally unique: the slot distinguishes partitions, and the creation time databases. */
  readonly #run: string;

  constructor(
    { session, createdAtMs, traceparent }: DeliveredSession,
    run: DeliveredRun,
    renewals: Renewals,
  ) {
    this.#renewals = renewals;
    this.restarts = run.restarts;
    this.session = session;
    this.traceparent = traceparent;
    this.#tag = tagOfRun(run.id);
    this.#incarnation = `${session.slice(-16).replace(/^0+/, "")}.${run.restarts}`;
    this.#run = `${createdAtMs.toString(36)}.${slotOfName(session)}.${this.#incarnation}`;
  }

  /** Printable ASCII, for use in a header. An undo's key differs from its step's. */
  ofCall(call: CallName): string {
    const { type, name, occurrence } = call;
    const isPlain = /^[\w-]+$/.test(name);
    const label = isPlain
      ? name
      : `~${Buffer.from(abbreviated(name, undoNameMaxBytes)).toString("base64url")}`;
    return (
      this.#renewals.repeatedPushOf(call) ??
      `${this.#run}.${type}.${label}.${occurrence}${this.#renewals.suffixOf(call)}`
    );
  }

  /** The tag puts a child on its parent's partition. */
  ofChild(call: CallName): string {
    return `{${this.#tag}}${abbreviated(call.name, limits.callNameMaxBytes)}.${call.occurrence}.${this.#incarnation}${this.#renewals.suffixOf(call)}`;
  }
}
