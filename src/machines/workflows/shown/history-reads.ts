/** Brings the history of a run into one answer, from the node's cache as far as that has it. */
import { TrubaError } from "../../../base/errors.ts";
import { isFinished } from "../../../protocol/verbs/workflow-fields.ts";
import { requestRecords } from "../finished/offloaded-reads.ts";
import { callsOf } from "../run-calls.ts";
import type { RunRow } from "../run-row.ts";
import { type RunTables, sessionOf } from "../run-tables.ts";
import type { HistoryCache } from "./history-cache.ts";
import { RunView } from "./run-view.ts";
import { ShownHistory } from "./shown-history.ts";

export class HistoryReads {
  /** Without it, each read decodes the whole history. */
  cache: HistoryCache | undefined;
  readonly #tables: RunTables;
  readonly #replica = Symbol("replica");

  constructor(tables: RunTables) {
    this.#tables = tables;
  }

  /** Call the result within `AnswerValues.whenRead`. It throws TrubaError DATAVERSION. */
  requestView(run: RunRow): () => RunView {
    const history = this.#request(run);
    const attempts = isFinished(run)
      ? undefined
      : this.#tables.sessions.notes.text(run.number, "attempts");
    return () => new RunView(history(), run, attempts);
  }

  /** For a value that follows from an unfinished run's records, pending signals and error. */
  memo<Value>(run: RunRow, name: string, compute: () => Value): Value {
    const { recordsCount, epoch } = sessionOf(this.#tables, run);
    return this.#known(run).memo(
      name,
      `${recordsCount} ${epoch} ${run.sent} ${run.state}`,
      compute,
    );
  }

  /** Has at least the children and tasks of an unfinished run that may be open. */
  delegatedCalls(run: RunRow): ReturnType<typeof callsOf> {
    const history = this.withMaps(run);
    if (history === undefined) return callsOf(this.#tables, run);
    return [...history.delegated.values()].map(({ begun, last }) => {
      const { type, name, occurrence, child } = begun;
      const latest = history.holds(last) ? history.callAt(last) : undefined;
      return { type, name, occurrence, child, ...(latest && { latest }) };
    });
  }

  /** `undefined` unless the history has a map, and can be decoded without waiting for the disk. */
  withMaps(run: RunRow): ShownHistory | undefined {
    if (!run.extension.needsRules3) return undefined;
    const { answer, reads } = this.#tables.sessions.context.answers.collect(() =>
      this.#request(run),
    );
    try {
      const history = reads === undefined ? answer() : undefined;
      return history?.maps.size === 0 ? undefined : history;
    } catch (error) {
      if (error instanceof TrubaError) return undefined;
      throw error;
    }
  }

  #request(run: RunRow): () => ShownHistory {
    const history = this.#known(run);
    const from = history.recordsCount;
    const records = requestRecords(this.#tables, run, from);
    return () => history.extend(from, records());
  }

  #known(run: RunRow): ShownHistory {
    const name = { replica: this.#replica, number: run.number, restarts: run.restarts };
    return (
      this.cache?.get(name, isFinished(run) ? run : sessionOf(this.#tables, run)) ??
      new ShownHistory()
    );
  }
}
