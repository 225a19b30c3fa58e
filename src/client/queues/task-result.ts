/** The types that let the compiler check a task's result against the queue's `result` schema. */

/**
 * A result for a schema that accepts `Wanted`. The compiler infers `Given`, which passes too if it
 * is `unknown`, or if it fits once it is JSON: a `Date` for a string, or a readonly array.
 */
export type TaskResult<Wanted, Given = never> = Wanted | IfFitting<Given, Wanted, Given>;

/** `Then` if `Value` is untyped or can be stored as a `Wanted`, and otherwise `never`. */
export type IfFitting<Value, Wanted, Then> = unknown extends Value
  ? Then
  : [Value] extends [StoredAs<Wanted, Value>]
    ? Then
    : never;

/**
 * The values whose JSON has the type `T`. Where a handler or its result is declared separately, the
 * compiler widens `"sent"` to `string`, and `[1, 2]` to `number[]`. The parts of `Given` that have
 * such a type pass too (P9), while a wrong literal does not.
 */
type StoredAs<T, Given> =
  | { toJSON(): T }
  | (T extends readonly (infer Item)[]
      ? Item[] extends T
        ? readonly StoredAs<Item, PartOf<Given, number>>[]
        : | Readonly<T>
          | (number extends PartOf<Given, "length">
              ? StoredAs<Item, PartOf<Given, number>>[]
              : never)
      : T extends object
        ? { readonly [Key in keyof T]: StoredAs<T[Key], PartOf<Given, Key>> }
        : T | (Widened<T> extends Given ? Widened<T> : never));

type PartOf<Given, Key> = Given extends unknown ? Given[Key & keyof Given] : never;

type Widened<T> = T extends string
  ? string
  : T extends number
    ? number
    : T extends boolean
      ? boolean
      : never;
