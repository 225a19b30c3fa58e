/**
 * An atomic group's changes, in order, so that a failure can roll back tables, hooks and digest.
 */
import { assert } from "../base/assert.ts";

/** The methods of a table that the undo list calls. */
export interface Undoable {
  undo(before: number, after: number): void;
  settle(before: number, after: number): void;
}

interface Change {
  readonly table: Undoable;
  readonly before: number;
  readonly after: number;
}

export class UndoList {
  #changes: Change[] = [];
  #active = false;

  /** Whether a group is open. If so, replaced rows are kept until it ends. */
  get active(): boolean {
    return this.#active;
  }

  begin(): void {
    assert(!this.#active, "groups cannot be nested");
    this.#active = true;
  }

  note(table: Undoable, before: number, after: number): void {
    this.#changes.push({ table, before, after });
  }

  /** Makes the group's changes final. */
  commit(): void {
    assert(this.#active, "no group is open");
    this.#active = false;
    for (const { table, before, after } of this.#changes) table.settle(before, after);
    this.#changes = [];
  }

  /** Reverts the group's changes, newest first. */
  rollback(): void {
    assert(this.#active, "no group is open");
    this.#active = false;
    for (const { table, before, after } of this.#changes.toReversed()) table.undo(before, after);
    this.#changes = [];
  }
}
