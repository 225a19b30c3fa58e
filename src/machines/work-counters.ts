/**
 * The work that one replica has applied since it was loaded, its replay included. The counts are
 * not part of the state: only the difference between two readings of one replica has a meaning.
 */
export class WorkCounters {
  readonly tasks = noCounts();
  /** Without the runs of workflows. */
  readonly sessions = noCounts();
  readonly runs = noCounts();

  /** A group saves the counts with it, and restores them if it fails. */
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
