/**
 * RESP2 and RESP3 replies as plain JavaScript values. Bulk strings are buffers, and all other text
 * is a string. Big numbers and integers beyond 2^53 - 1 are bigints. Sets are arrays.
 */
export type RespReply =
  | string
  | Buffer
  | number
  | bigint
  | boolean
  | null
  | RespError
  | RespPush
  | RespReply[]
  | Map<RespReply, RespReply>;

/** An error reply. It is a value, not an exception, because it can be an element of an array. */
export class RespError {
  /** The first word: `NOQUORUM`, `ERR`, … */
  readonly code: string;
  /** The text after the code. */
  readonly text: string;

  constructor(line: string) {
    const space = line.indexOf(" ");
    this.code = space < 0 ? line : line.slice(0, space);
    this.text = space < 0 ? "" : line.slice(space + 1);
  }
}

/** An out-of-band message from the server, which is not the reply to any request. */
export class RespPush {
  readonly items: readonly RespReply[];

  constructor(items: readonly RespReply[]) {
    this.items = items;
  }
}

/** An array, map, push or attribute whose elements are still being read. */
export class RespAggregate {
  readonly kind: "array" | "map" | "push" | "attribute";
  readonly #items: RespReply[] = [];
  #missing: number;

  /** `count` is the number of elements, or of pairs for maps and attributes. */
  constructor(kind: RespAggregate["kind"], count: number) {
    this.kind = kind;
    this.#missing = kind === "map" || kind === "attribute" ? count * 2 : count;
  }

  get complete(): boolean {
    return this.#missing === 0;
  }

  get awaitsKey(): boolean {
    return this.kind === "map" && this.#missing % 2 === 0;
  }

  add(item: RespReply): void {
    this.#items.push(item);
    this.#missing--;
  }

  /** Returns the decoded value. Requires that the aggregate is complete. */
  value(): RespReply {
    if (this.kind === "push") return new RespPush(this.#items);
    if (this.kind === "array") return this.#items;
    const map = new Map<RespReply, RespReply>();
    for (let i = 0; i + 1 < this.#items.length; i += 2) {
      map.set(this.#items[i] ?? null, this.#items[i + 1] ?? null);
    }
    return map;
  }
}
