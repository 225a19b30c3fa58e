/**
 * The {@link UpgradeNote} of the instances on one database, whose directories may not outlive them.
 * It is a row of the table of nodes, with the negative of the new feature level as its id.
 */
import type { LogDatabase, NodeRow } from "../../log/database/log-database.ts";
import type { UpgradeNote } from "../engine.ts";

export class DatabaseNote implements UpgradeNote {
  readonly #database: LogDatabase;
  readonly #id: number;
  #sinceMs: number | undefined;

  constructor(database: LogDatabase, level: number) {
    this.#database = database;
    this.#id = -level;
  }

  get newSinceMs(): number | undefined {
    return this.#sinceMs;
  }

  /** A write that fails shows in the next {@link read}, and is then repeated. */
  set newSinceMs(sinceMs: number | undefined) {
    const stored = this.#sinceMs;
    if (sinceMs === stored) return;
    // A stored time is replaced in two steps, so that instances never overwrite each other's.
    this.#sinceMs = stored === undefined ? sinceMs : undefined;
    // Version 0.8.0 reads the row once, as that of a dead instance.
    const facts = { name: "upgrade", role: "follower", term: 0, lag: 0, startedMs: sinceMs };
    if (stored !== undefined) this.#remove(this.#id);
    else this.#database.addNote(this.#id, JSON.stringify(facts)).catch(() => {});
  }

  /** Takes the rows with negative ids. Those of other versions are erased. */
  read(notes: readonly NodeRow[]): void {
    this.#sinceMs = undefined;
    for (const { node, facts } of notes)
      if (node !== this.#id) this.#remove(node);
      else this.#sinceMs = (JSON.parse(facts) as { startedMs: number }).startedMs;
  }

  #remove(id: number): void {
    this.#database.leave(id).catch(() => {});
  }
}
