/** The arguments of `ctx.map` as validated data. The functions throw TrubaError BADVALUE. */
import { TrubaError } from "../../../../base/errors.ts";
import { limits } from "../../../../base/limits.ts";
import { shown } from "../../../../base/shown-value.ts";
import { checkedLabel } from "../../../../protocol/workflow-names.ts";
import { functionGiven, type NamesOf, optionsOf } from "../../../options.ts";
import type { MapOptions } from "../../context.ts";

export interface MapItems {
  readonly values: readonly unknown[];
  /** `undefined` if the items are named by their indexes. */
  readonly keys: readonly string[] | undefined;
  readonly concurrency: number;
}

const mapNames: NamesOf<MapOptions<unknown>> = { concurrency: true, key: true };

export function mapItemsOf(
  name: string,
  items: Iterable<unknown>,
  options: MapOptions<unknown> | undefined,
): MapItems {
  const of = `map "${checkedLabel("the name of a map", name, limits.callNameMaxBytes)}"`;
  const { concurrency = limits.mapConcurrencyDefault, key } = optionsOf(options, mapNames, of);
  if (!Number.isInteger(concurrency) || concurrency < 1 || concurrency > limits.mapConcurrencyMax) {
    const wanted = `a whole number from 1 to ${limits.mapConcurrencyMax}`;
    throw new TrubaError(
      "BADVALUE",
      `concurrency of ${of} is ${shown(concurrency)}; it must be ${wanted}`,
    );
  }
  const values = valuesOf(items, of);
  const keys = key === undefined ? key : keysOf(values, functionGiven(key, `key of ${of}`), of);
  return { values, keys, concurrency };
}

/** Makes a copy, since the code may change its list while the map runs. */
function valuesOf(items: Iterable<unknown>, of: string): unknown[] {
  if (typeof items !== "object" || items === null || !(Symbol.iterator in items))
    throw new TrubaError(
      "BADVALUE",
      `the items of ${of} are ${shown(items)}; they must be an array or another iterable`,
    );
  const values: unknown[] = [];
  for (const item of items) {
    if (values.push(item) <= limits.mapItemsMaxCount) continue;
    const count = Array.isArray(items) ? items.length : `at least ${values.length}`;
    throw new TrubaError(
      "BADVALUE",
      `${of} has ${count} items; the limit is ${limits.mapItemsMaxCount}. Map over batches, with a child for each`,
    );
  }
  return values;
}

function keysOf(
  values: readonly unknown[],
  keyOf: (item: unknown, index: number) => unknown,
  of: string,
): string[] {
  const indexes = new Map<string, number>();
  for (const [index, item] of values.entries()) {
    const given = keyOf(item, index);
    const text = Number.isFinite(given) || typeof given === "bigint" ? String(given) : given;
    const key = checkedLabel(`the key of item ${index} of ${of}`, text, limits.mapKeyMaxBytes);
    if (indexes.has(key))
      throw new TrubaError(
        "BADVALUE",
        `items ${indexes.get(key)} and ${index} of ${of} both have the key ${shown(key)}; each key must be unique`,
      );
    indexes.set(key, index);
  }
  return [...indexes.keys()];
}
