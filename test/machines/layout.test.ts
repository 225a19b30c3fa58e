/** Declared layouts: the bytes that each kind of declaration stands for. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  type Layout,
  bool,
  bytes,
  decode,
  encode,
  f64,
  flag,
  i32,
  inFlags,
  joined,
  list,
  listToEnd,
  nullable,
  oneOf,
  optional,
  orNull,
  orUndefined,
  rest,
  sized,
  struct,
  tagged,
  text,
  trailingNumbers,
  u16,
  u32,
  u8,
  when,
} from "../../src/machines/layout.ts";
import { OperationWriter } from "../../src/machines/operation.ts";

/** Asserts the bytes from both writers, and that they read back between other bytes. */
function assertStored<Value>(layout: Layout<Value>, value: NoInfer<Value>, hex: string): void {
  const expected = Buffer.from(hex.replaceAll(" ", ""), "hex");
  assert.deepEqual(encode(layout, value), expected);
  const writer = new OperationWriter();
  layout.write(writer, value);
  assert.deepEqual(writer.take(), expected);
  const padded = Buffer.concat([Buffer.of(9), expected, Buffer.of(9)]);
  assert.deepEqual(decode(layout, padded, 1, padded.length - 1), value);
}

const two = "0000000000000040";

suite("a declared layout", () => {
  test("stores numbers little-endian, and a choice as its index", () => {
    assertStored(u16, 258, "0201");
    assertStored(i32, -2, "feffffff");
    assertStored(f64, 2, two);
    assertStored(bool, true, "01");
    assertStored(oneOf(["a", "b", "c"]), "c", "02");
  });

  test("counts the bytes of a text, and not its characters", () => {
    assertStored(text(u8), "é", "02 c3a9");
    assertStored(text(rest), "ab", "6162");
    assertStored(bytes(u32), Buffer.alloc(1_000, 0xaa), `e8030000 ${"aa".repeat(1_000)}`);
    assertStored(list(u8, sized(u8, text(rest))), ["a", "bc"], "02 0161 026263");
    assertStored(listToEnd(u8), [1, 2], "0102");
  });

  test("stores a missing value as its mark, and 0 as itself", () => {
    assertStored(orNull(i32, -1), null, "ffffffff");
    assertStored(orNull(i32, -1), 0, "00000000");
    assertStored(orUndefined(text(u8), ""), undefined, "00");
  });

  test("stores a flagged member only if it or another with its bit is set", () => {
    const empty = { isOn: false, side: "left", a: 0, b: 0, c: undefined, d: null, e: [] } as const;
    const layout = struct<{
      isOn: boolean;
      side: "left" | "up" | "right";
      a: number;
      b: number;
      c: number | undefined;
      d: number | null;
      e: readonly number[];
    }>({
      flags: u8,
      isOn: flag(1),
      side: inFlags(6, ["left", "up", "right"]),
      a: when(8, u8, 0),
      b: when(8, u8, 0),
      c: optional(16, u8),
      d: nullable(32, u8, 7),
      e: when(64, list(u8, u8), []),
    });
    assertStored(layout, { ...empty, e: [] }, "00 07");
    assertStored(layout, { ...empty, isOn: true, side: "right" }, "05 07");
    assertStored(layout, { ...empty, b: 3 }, "08 0003 07");
    assertStored(layout, { ...empty, c: 0, d: 7, e: [1] }, "70 00 07 0101");
  });

  test("omits the trailing numbers after the last one that is set", () => {
    const layout = joined(struct<{ a: number }>({ a: u8 }), trailingNumbers("b", "c"));
    assertStored(layout, { a: 1 }, "01");
    assertStored(layout, { a: 1, b: 2 }, `01 ${two}`);
    assertStored(layout, { a: 1, c: 2 }, `01 000000000000f07f ${two}`);
  });

  test("stores tagged members in the order of their tags, and refuses an unknown or shared tag", () => {
    const a = { tag: 2, name: "a", layout: orNull(u8, 255) as Layout<unknown> } as const;
    const b = { tag: 1, name: "b", layout: bool as Layout<unknown> } as const;
    const layout = tagged<{ a: number | null; b: boolean }>([a, b]);
    assertStored(layout, {}, "");
    assertStored(layout, { a: null }, "02ff");
    assertStored(layout, { a: 5, b: false }, "0100 0205");
    assert.throws(() => decode(layout, Buffer.of(3, 0)), /unknown tag/);
    assert.throws(() => tagged<{ a: 0; b: 0 }>([a, { ...b, tag: 2 }]), /same tag/);
  });
});
