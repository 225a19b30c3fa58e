/** Warnings about a definition that does not have the effect that its program expects. */
import { shown } from "../base/shown-value.ts";
import type { Caller } from "./caller.ts";
import { SchemaValues, type ValueCodec } from "./values.ts";

/**
 * Warns of the settings that a definition gives, but its existing queue or kind lacks. Those that
 * it omits are not compared, since an operator may have set them.
 */
export function warnOfIgnoredSettings(
  caller: Caller,
  { of, defined, stored }: { of: string; defined: object; stored: object },
  remedy: string,
): void {
  const ignored = Object.entries(defined).flatMap(([name, value]: [string, unknown]) => {
    const kept: unknown = Reflect.get(stored, name);
    // A setting that is off may be null, false or absent.
    const isSame = kept === value || (kept === undefined && (value === null || value === false));
    return isSame ? [] : `${name} is ${shown(kept ?? null)} instead of ${shown(value)}`;
  });
  if (ignored.length > 0)
    caller.warnOnce(
      `${of} exists, and create has left its settings: ${ignored.join(", ")}; ${remedy}`,
    );
}

/**
 * Warns if a schema generates a value, such as a default id, which each attempt would see anew.
 * Storing that default instead would give all firings of a schedule one id, and would make a
 * repeated push differ from the first.
 */
export class SchemaWatch {
  readonly #caller: Caller;
  readonly #of: string;
  /** Only the first value is checked, so that all later ones cost nothing. */
  #hasChecked = false;

  constructor(caller: Caller, of: string) {
    this.#caller = caller;
    this.#of = of;
  }

  /** Returns what `values` makes of the bytes. */
  decode<Out>(values: ValueCodec<never, Out>, bytes: Uint8Array): Out | Promise<Out> {
    if (!this.#hasChecked && values instanceof SchemaValues) {
      this.#hasChecked = true;
      this.#compare(values, bytes).catch(() => {
        // The delivery itself reports a value that does not fit.
      });
    }
    return values.decode(bytes);
  }

  async #compare(values: ValueCodec<never, unknown>, bytes: Uint8Array): Promise<void> {
    const read = async (): Promise<string> => JSON.stringify(await values.decode(bytes));
    if ((await read()) === (await read())) return;
    this.#caller.warnOnce(
      `the schema of ${this.#of} generates a value, which will differ between attempts; give that value when you write, instead of using a default`,
    );
  }
}
