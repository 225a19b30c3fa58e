/** The types that let the compiler check a task's result against the queue's `result` schema. */

/**
 * A result for a schema that accepts `Wanted`. The compiler infers `Given`, which passes too if it
 * is `unknown`, or if it fits once it is JSON: a `Date` for a string, or a readonly array.
 */
export type TaskResult<Wanted, Given = never> = Wanted | IfFitting<Given, Wanted, Given>;

/** `Then` if `Value` is untyped or can be stored as a `Wanted`, and otherwise `never`. */
export type IfFitting<Value, Wanted, Then> = unknown extends Value
  ? Then
  : [Value] extends [StoredAs<Wanted>]
    ? Then
    : never;

/** The values whose JSON has the type `T`. */
type StoredAs<T> =
  | { toJSON(): T }
  | (T extends readonly (infer Item)[]
      ? Item[] extends T
        ? readonly StoredAs<Item>[]
        : Readonly<T>
      : T extends object
        ? { readonly [Key in keyof T]: StoredAs<T[Key]> }
        : T);
