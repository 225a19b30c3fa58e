/**
 * Type checks that do not depend on which global scope, or which copy of this library, made a
 * value. Under Jest and jsdom, Node's own buffers and errors fail `instanceof`.
 */

export function isBytes(value: unknown): value is Uint8Array {
  if (value instanceof Uint8Array) return true;
  return ArrayBuffer.isView(value) && tagOf(value) === "[object Uint8Array]";
}

export function isDate(value: unknown): value is Date {
  return typeof value === "object" && tagOf(value) === "[object Date]";
}

/** The class of a Temporal object, such as `Duration`, or `undefined` for any other value. */
export function temporalTypeOf(value: unknown): string | undefined {
  if (typeof value !== "object" || value === null) return undefined;
  const tag: unknown = Reflect.get(value, Symbol.toStringTag);
  return typeof tag === "string" && tag.startsWith("Temporal.") ? tag.slice(9) : undefined;
}

/** For code that browsers load too, because Safari lacks `Error.isError`. Other code uses that. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || /^\[object (?:Error|DOMException)\]$/.test(tagOf(value));
}

export function isUrl(value: unknown): value is URL {
  if (typeof value !== "object" || value === null) return false;
  return "href" in value && typeof value.href === "string" && "protocol" in value;
}

/**
 * Makes `instanceof` accept instances from other copies of a class. Each entry point of the
 * package has a copy, and so has each bundle of an application. Subclasses keep the usual rule.
 */
export function recognizeCopies(type: { readonly prototype: object }, name: string): void {
  const mark = Symbol.for(`truba.${name}`);
  Object.defineProperty(type.prototype, mark, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (Function.prototype[Symbol.hasInstance].call(this, value)) return true;
      return this === type && typeof value === "object" && value !== null && mark in value;
    },
  });
}

function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value);
}
