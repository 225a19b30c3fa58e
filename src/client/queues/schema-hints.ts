/**
 * Hints for a program that lacks a schema, and expects objects where it gets bytes. Reading JSON as
 * bytes and returning an unused value are both correct, so a hint appears only when it is looked at.
 * Its properties are not enumerable, so the bytes still compare as plain data.
 */
import type { Logger } from "../../base/logger.ts";
import { shown } from "../../base/shown-value.ts";
import { jsonOf } from "../values.ts";

const openingBrace = 0x7b;
/** An object with more fields is a map, whose keys a program does not name. */
const watchedMaxCount = 100;

/** Warns when a program reads a field of bytes, as in `task.value.to`. */
export class FieldWatch {
  readonly #logger: Logger;
  readonly #queue: string;
  /** Only the first object is watched, so that all later tasks cost nothing. */
  #state: "waiting" | "watching" | "warned" = "waiting";

  constructor(logger: Logger, queue: string) {
    this.#logger = logger;
    this.#queue = queue;
  }

  /** Returns the value of a task without a schema. */
  bytesOf(payload: Uint8Array): Uint8Array {
    if (this.#state !== "waiting" || payload[0] !== openingBrace) return payload;
    this.#state = "watching";
    // An embedded node may still use the payload's own object.
    const bytes = payload.subarray();
    for (const name of fieldsOf(payload)) {
      // A promise reads `then` of any value.
      if (name in bytes || name === "then") continue;
      Reflect.defineProperty(bytes, name, {
        configurable: true,
        get: () => this.#warn(name),
        set(value: unknown) {
          Object.defineProperty(bytes, name, { value, writable: true, enumerable: true });
        },
      });
    }
    return bytes;
  }

  #warn(field: string): void {
    if (this.#state === "warned") return;
    this.#state = "warned";
    const queue = JSON.stringify(this.#queue);
    const text = `field ${shown(field)} of task.value is undefined, because a queue without a schema delivers bytes; use db.queue(${queue}, { schema: json() }), or task.json()`;
    this.#logger.warn({}, text);
  }
}

export const resultAdvice =
  "a worker stores what its handler returns only if its queue has the option result, such as result: json()";

/** Empty bytes, which explain themselves when Node's console prints them. */
export function missingResult(): Uint8Array {
  return Object.defineProperty(new Uint8Array(), Symbol.for("nodejs.util.inspect.custom"), {
    value: () => `Uint8Array(0) [] (no result: ${resultAdvice})`,
  });
}

function fieldsOf(payload: Uint8Array): string[] {
  try {
    return Object.keys(jsonOf(payload) as object).slice(0, watchedMaxCount);
  } catch {
    return [];
  }
}
