/**
 * What programs have declared for a queue, session kind or workflow. The row of a queue is in its
 * partition. Every partition has its own row for a kind or workflow, as it has its own settings.
 *
 *     key    SHA-256 of "queue NAME", "kind NAME" or "workflow NAME"
 *     body   f64 log time at which it was last contested, or 0; JSON of the rest of a `Declared`
 */
import { sha256Hex } from "../../base/sha256.ts";
import { slotOfName } from "../../slots/slots.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import { f64, type Layout, mapped, rest, struct, text } from "../layout.ts";
import { putRow, readRow } from "../layout-rows.ts";
import type { TableSlots } from "../row-slots.ts";

const tableId = 70;

export interface Target {
  readonly type: "queue" | "kind" | "workflow";
  readonly name: string;
}

/** Settings by the names of their fields in requests. */
export type Settings = Readonly<Record<string, number | string | boolean | null>>;

/** The name of each schedule with the checksum of its definition, sorted by name. */
export type ScheduleSet = readonly (readonly [name: string, checksum: number])[];

/** The parts of a definition. Each is declared, compared and applied as a whole. */
export interface Parts {
  readonly schedules?: ScheduleSet;
  readonly [option: string]: Settings | ScheduleSet | undefined;
}

export interface Declared {
  readonly target: Target;
  readonly parts: Parts;
  /** For each part in doubt, the log time at which a process asked to replace it. */
  readonly doubts: Readonly<Record<string, number>>;
  readonly contestedAtMs: number;
}

export function jsonLayout<Value>(length: Layout<number>): Layout<Value> {
  const parse = (json: string): Value => JSON.parse(json) as Value;
  return mapped(text(length), (value: Value) => JSON.stringify(value), parse);
}

const rowLayout = struct<{ contestedAtMs: number; json: Omit<Declared, "contestedAtMs"> }>({
  contestedAtMs: f64,
  json: jsonLayout(rest),
});

export class DeclarationRows {
  readonly #table: Table;

  constructor(state: State) {
    this.#table = state.addMovableTable(tableId);
  }

  slots(): TableSlots {
    const slotOf = (address: number): number | "all" => {
      const { type, name } = this.#at(address).target;
      return type === "queue" ? slotOfName(name) : "all";
    };
    return { table: this.#table, slotOf };
  }

  get(target: Target): Declared | undefined {
    if (this.#table.count === 0) return undefined;
    const key = keyOf(target);
    const address = this.#table.find(key, 0, key.length);
    return address === 0 ? undefined : this.#at(address);
  }

  put({ target, parts, doubts, contestedAtMs }: Declared): void {
    const json = { target, parts, doubts };
    putRow(this.#table, keyOf(target), rowLayout, { contestedAtMs, json });
  }

  remove(target: Target): void {
    const key = keyOf(target);
    this.#table.remove(key, 0, key.length);
  }

  contestedAfter(timeMs: number): Target[] {
    const targets: Target[] = [];
    this.#table.each((address) => {
      if (this.#table.f64(address, 0) > Math.max(0, timeMs)) targets.push(this.#at(address).target);
    });
    return targets;
  }

  #at(address: number): Declared {
    const { contestedAtMs, json } = readRow(this.#table, address, rowLayout);
    return { ...json, contestedAtMs };
  }
}

function keyOf({ type, name }: Target): Buffer {
  return Buffer.from(sha256Hex(`${type} ${name}`), "hex");
}
