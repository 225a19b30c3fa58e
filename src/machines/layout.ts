/**
 * Byte layouts as data. One declaration is the writer, the reader and the drawing of a format:
 *
 *     const lease = struct<Lease>({ task: f64, lease: f64 });
 *
 * Numbers are little-endian, and the members of a struct are stored in their order. A layout costs
 * about three times the CPU of code written by hand. So the operations push, pop and ack, records,
 * and the rows of tasks, sessions and runs do not use one.
 */
import { assert, must } from "../base/assert.ts";
import { BufferWriter, type ByteWriter } from "./byte-writer.ts";
import { OperationReader } from "./operation.ts";

export interface Layout<Value> {
  readonly write: (to: ByteWriter, value: Value) => void;
  readonly read: (from: OperationReader) => Value;
}

export function encode<Value>(layout: Layout<Value>, value: Value): Buffer {
  const writer = new BufferWriter();
  layout.write(writer, value);
  return writer.written;
}

export function decode<Value>(
  layout: Layout<Value>,
  buffer: Buffer,
  at = 0,
  end = buffer.length,
): Value {
  return layout.read(OperationReader.over(buffer, at, end));
}

export const u8: Layout<number> = { write: (to, n) => to.u8(n), read: (from) => from.u8() };
export const u16: Layout<number> = { write: (to, n) => to.u16(n), read: (from) => from.u16() };
export const u32: Layout<number> = { write: (to, n) => to.u32(n), read: (from) => from.u32() };
export const f64: Layout<number> = { write: (to, n) => to.f64(n), read: (from) => from.f64() };
export const i32 = mapped(
  u32,
  (n: number) => n >>> 0,
  (n) => n | 0,
);
export const bool = oneOf([false, true]);

/** As the length of bytes or of a text: nothing is stored, and the value fills the rest. */
export const rest: Layout<number> = { write() {}, read: ({ at, end }) => end - at };

/** A value that takes no bytes. */
export function constant<const Value>(value: Value): Layout<Value> {
  return { write() {}, read: () => value };
}

/** Stores a value in the form of another. */
export function mapped<Value, Stored>(
  layout: Layout<Stored>,
  toStored: (value: Value) => Stored,
  fromStored: (stored: Stored) => Value,
): Layout<Value> {
  return {
    write: (to, value) => layout.write(to, toStored(value)),
    read: (from) => fromStored(layout.read(from)),
  };
}

/** The index of a value as a u8. So the order of `values` must never change. */
export function oneOf<const Value>(values: readonly Value[]): Layout<Value> {
  return mapped(
    u8,
    (value: Value) => values.indexOf(value),
    (index) => must(values[index]),
  );
}

/** Stores `null` as `mark`. */
export function orNull<Value>(layout: Layout<Value>, mark: NoInfer<Value>): Layout<Value | null> {
  return mapped(
    layout,
    (value: Value | null) => value ?? mark,
    (stored) => (stored === mark ? null : stored),
  );
}

/** Stores `undefined` as `mark`. */
export function orUndefined<Value>(
  layout: Layout<Value>,
  mark: NoInfer<Value>,
): Layout<Value | undefined> {
  return mapped(
    layout,
    (value: Value | undefined) => value ?? mark,
    (stored) => (stored === mark ? undefined : stored),
  );
}

/** A length and the bytes. Those that are read share the reader's buffer. */
export function bytes(length: Layout<number>): Layout<Buffer> {
  return {
    write(to, value) {
      length.write(to, value.length);
      to.bytesOf(value);
    },
    read: (from) => from.bytes(length.read(from)),
  };
}

/** A length in bytes, and the text. */
export function text(length: Layout<number>, encoding: "utf8" | "latin1" = "utf8"): Layout<string> {
  const stored = bytes(length);
  return {
    write: (to, value) => stored.write(to, Buffer.from(value, encoding)),
    read: (from) => from.buffer.toString(encoding, from.skip(length.read(from)), from.at),
  };
}

/** A length in bytes, and a value that may fill it. */
export function sized<Value>(length: Layout<number>, layout: Layout<Value>): Layout<Value> {
  return mapped(
    bytes(length),
    (value: Value) => encode(layout, value),
    (stored) => decode(layout, stored),
  );
}

export function list<Item>(count: Layout<number>, item: Layout<Item>): Layout<readonly Item[]> {
  return {
    write(to, items) {
      count.write(to, items.length);
      for (const each of items) item.write(to, each);
    },
    read(from) {
      const items: Item[] = [];
      for (let left = count.read(from); left > 0; left--) items.push(item.read(from));
      return items;
    },
  };
}

/** A list without a count, which fills the rest. */
export function listToEnd<Item>(item: Layout<Item>): Layout<readonly Item[]> {
  return {
    write(to, items) {
      for (const each of items) item.write(to, each);
    },
    read(from) {
      const items: Item[] = [];
      while (from.at < from.end) items.push(item.read(from));
      return items;
    },
  };
}

/** A member that depends on the member `flags` of its struct, which must precede it. */
interface Flagged<Value> {
  readonly flagsOf: (value: Value) => number;
  readonly write: (to: ByteWriter, value: Value, flags: number) => void;
  readonly read: (from: OperationReader, flags: number) => Value;
}

/** A member that is stored as its index in `values`, in these bits of the flags. */
export function inFlags<const Value>(mask: number, values: readonly Value[]): Flagged<Value> {
  const lowestBit = mask & -mask;
  return {
    flagsOf: (value) => values.indexOf(value) * lowestBit,
    write() {},
    read: (_, flags) => must(values[(flags & mask) / lowestBit]),
  };
}

/** A boolean that is stored as this bit of the flags. */
export function flag(bit: number): Flagged<boolean> {
  return inFlags(bit, [false, true]);
}

/**
 * A member that is stored only if this bit of the flags is set. That is so if any member with the
 * bit differs from its value `absent`; an empty list counts as absent.
 */
export function when<Value>(
  bit: number,
  layout: Layout<Value>,
  absent: NoInfer<Value>,
): Flagged<Value> {
  return {
    flagsOf: (value) =>
      value === absent || (Array.isArray(value) && value.length === 0) ? 0 : bit,
    write(to, value, flags) {
      if ((flags & bit) !== 0) layout.write(to, value);
    },
    read: (from, flags) => ((flags & bit) === 0 ? absent : layout.read(from)),
  };
}

/** A member that is stored unless it is `undefined`. This bit of the flags says whether it is. */
export function optional<Value>(bit: number, layout: Layout<Value>): Flagged<Value | undefined> {
  return when(
    bit,
    mapped<Value | undefined, Value>(layout, must, (value) => value),
    undefined,
  );
}

/** A member that is always stored, as `filler` if it is `null`. This bit says that it is not. */
export function nullable<Value>(
  bit: number,
  layout: Layout<Value>,
  filler: NoInfer<Value>,
): Flagged<Value | null> {
  return {
    flagsOf: (value) => (value === null ? 0 : bit),
    write: (to, value) => layout.write(to, value ?? filler),
    read(from, flags) {
      const value = layout.read(from);
      return (flags & bit) === 0 ? null : value;
    },
  };
}

/** The layout of each property. An optional property may be left out, and is then not stored. */
export type Members<Value> = {
  readonly [Name in keyof Value]: Layout<Required<Value>[Name]> | Flagged<Required<Value>[Name]>;
} & {
  /** The position and the width of the bits that the flagged members share. */
  readonly flags?: Layout<number>;
};

export function struct<Value>(members: Members<Value>): Layout<Value> {
  const all = Object.entries<unknown>(members).map(([name, member]) => ({
    name: name as keyof Value,
    member: member as Flagged<unknown>,
  }));
  const flagged = all.filter(({ member }) => "flagsOf" in member);
  return {
    write(to, value) {
      let flags = 0;
      for (const { name, member } of flagged) flags |= member.flagsOf(value[name]);
      for (const { name, member } of all)
        member.write(to, name === "flags" ? flags : value[name], flags);
    },
    read(from) {
      const value = {} as Record<keyof Value, unknown>;
      let flags = 0;
      for (const { name, member } of all)
        if (name === "flags") flags = member.read(from, 0) as number;
        else value[name] = member.read(from, flags);
      return value as Value;
    },
  };
}

/** Two layouts of one object, one after the other. */
export function joined<First, Second>(
  first: Layout<First>,
  second: Layout<Second>,
): Layout<First & Second> {
  return {
    write(to, value) {
      first.write(to, value);
      second.write(to, value);
    },
    read: (from) => ({ ...first.read(from), ...second.read(from) }),
  };
}

/**
 * Optional numbers at the end of a format: an f64 for each, up to the last one that is set.
 * Infinity stands for an earlier one that is not.
 */
export function trailingNumbers<const Name extends string>(
  ...names: readonly Name[]
): Layout<{ readonly [Each in Name]?: number }> {
  type Numbers = { readonly [Each in Name]?: number };
  return mapped(
    listToEnd(f64),
    (numbers: Numbers): readonly number[] => {
      const values = names.map((name): number => numbers[name] ?? Infinity);
      return values.slice(0, values.findLastIndex(Number.isFinite) + 1);
    },
    (values) =>
      Object.fromEntries(
        values.flatMap((value, at) => (value < Infinity ? [[must(names[at]), value]] : [])),
      ) as Numbers,
  );
}

export interface TaggedMember<Name extends string> {
  /** From 1 to 255. It never changes its meaning. */
  readonly tag: number;
  readonly name: Name;
  readonly layout: Layout<unknown>;
}

/**
 * Optional members at the end of a format: for each that is not `undefined`, its tag as a u8 and its
 * value. A further member needs only a further tag, and changes no value that lacks it.
 */
export function tagged<Value extends object>(
  members: readonly TaggedMember<keyof Value & string>[],
): Layout<Partial<Value>> {
  const byTag = new Map(members.toSorted((a, b) => a.tag - b.tag).map((each) => [each.tag, each]));
  assert(byTag.size === members.length, "two members have the same tag");
  return {
    write(to, value) {
      for (const { tag, name, layout } of byTag.values()) {
        if (value[name] === undefined) continue;
        to.u8(tag);
        layout.write(to, value[name]);
      }
    },
    read(from) {
      const value: Partial<Record<keyof Value, unknown>> = {};
      while (from.at < from.end) {
        const { name, layout } = must(byTag.get(from.u8()), "a stored member has an unknown tag");
        value[name] = layout.read(from);
      }
      return value as Partial<Value>;
    },
  };
}
