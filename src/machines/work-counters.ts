/**
 * Counts the work that one replica has applied since it was loaded, including log replay. The
 * counts are not replicated state, so only the difference between two readings of the same replica
 * is meaningful.
 */
export class WorkCounters {
  readonly tasks = noCounts();
  /** Excludes workflow runs. */
  readonly sessions = noCounts();
  readonly runs = noCounts();

  /** Used to save the counts before a group, and to restore them if the group fails. */
  copyFrom(other: WorkCounters): void {
    copy(other.tasks, this.tasks);
    copy(other.sessions, this.sessions);
    copy(other.runs, this.runs);
  }
}

type Counts = Record<"added" | "done" | "failed", number>;

function noCounts(): Counts {
  return { added: 0, done: 0, failed: 0 };
}

function copy(from: Readonly<Counts>, to: Counts): void {
  to.added = from.added;
  to.done = from.done;
  to.failed = from.failed;
}
