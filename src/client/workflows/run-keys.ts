/**
 * Names that are derived from a run. An id comes again after `keep`, and calls come again after a
 * restart, so each name has the number of the run's session and the count of its restarts.
 */
import type { DeliveredSession } from "../../protocol/requests.ts";
import type { CallName } from "../../protocol/workflow-history.ts";
import { tagOfRun } from "../../protocol/workflow-names.ts";
import type { DeliveredRun } from "../../protocol/workflow-verbs.ts";
import { slotOfName } from "../resp/request-place.ts";

export class RunKeys {
  readonly session: string;
  readonly traceparent: string | undefined;
  readonly #tag: string;
  /** Unique in its partition. */
  readonly #life: string;
  /** Unique everywhere: the slot tells partitions apart, and the time databases. */
  readonly #run: string;

  constructor({ session, createdAtMs, traceparent }: DeliveredSession, run: DeliveredRun) {
    this.session = session;
    this.traceparent = traceparent;
    this.#tag = tagOfRun(run.id);
    this.#life = `${session.slice(-16).replace(/^0+/, "")}.${run.restarts}`;
    this.#run = `${createdAtMs.toString(36)}.${slotOfName(session)}.${this.#life}`;
  }

  /** Printable ASCII, for a header. An undo has another key than its step. */
  ofCall({ type, name, occurrence }: CallName): string {
    const isPlain = /^[\w-]+$/.test(name);
    const label = isPlain ? name : `~${Buffer.from(name).toString("base64url")}`;
    return `${this.#run}.${type}.${label}.${occurrence}`;
  }

  /** The tag puts a child on its parent's partition. */
  ofChild({ name, occurrence }: CallName): string {
    return `{${this.#tag}}${name}.${occurrence}.${this.#life}`;
  }
}
