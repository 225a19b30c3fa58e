/**
 * A getter for short-lived objects. V8 keeps the getter of an object literal in its old generation,
 * so everything that the getter refers to survives until a full collection. Here all objects share
 * one getter, which calls an ordinary property.
 */
const reader = Symbol("reader");

const descriptor: PropertyDescriptor = {
  enumerable: true,
  configurable: true,
  get(this: { readonly [reader]: () => unknown }) {
    return this[reader]();
  },
};

/** Adds the property `name`, whose value `read` returns. An object can have only one of these. */
export function withGetter<Members extends object, Name extends string, Value>(
  object: Members,
  name: Name,
  read: () => Value,
): Members & Readonly<Record<Name, Value>> {
  Object.defineProperty(object, reader, { value: read });
  return Object.defineProperty(object, name, descriptor) as Members & Record<Name, Value>;
}
