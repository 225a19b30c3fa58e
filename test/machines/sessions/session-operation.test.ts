import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { OperationWriter, operationCodes } from "../../../src/machines/operation.ts";
import {
  parseSessionId,
  sessionIdText,
  sessionSlot,
} from "../../../src/machines/sessions/session-id.ts";
import {
  type SessionVerb,
  kindsOperation,
  sessionOperation,
} from "../../../src/machines/sessions/session-operation.ts";
import { sessionResponse } from "../../../src/machines/sessions/session-response.ts";
import { operationOf } from "../../../src/node/requests/request-operation.ts";
import { slotOf } from "../../../src/slots/slots.ts";
import { bytes, kind } from "./session-replica.ts";
import { write } from "../base-replica.ts";

const context = { owner: { node: 1, incarnation: 2, connection: 3 }, tag: "t" };
const session = "{t}00000000000000ff";

/** Returns the operation's body in hexadecimal. */
function hexOf(verb: SessionVerb, request: object): string {
  const operation = operationOf({ verb, request } as never, context);
  const writer = new OperationWriter();
  write(writer, operation);
  return writer.take().subarray(6).toString("hex");
}

/** Joins hexadecimal strings, one for each field of the layout. */
function hex(...pieces: string[]): string {
  return pieces.join("");
}

const owner = hex("000000000000f03f", "0000000000000040", "0000000000000840");
const id = hex("0174", "0000000000e06f40");
const epoch = "0000000000001c40";

suite("the encoding of session operations, which logs contain", () => {
  const table: readonly (readonly [SessionVerb, object, string])[] = [
    ["session.new", { kind: "k" }, hex(`${owner}00`, "0174", "016b")],
    ["session.new", { kind: "k", data: bytes("") }, hex(`${owner}01`, "0174", "016b")],
    [
      "session.new",
      { kind: "k", data: bytes("AB"), tag: "Ё", detached: true },
      hex(`${owner}03`, "02d081", "016b", "4142"),
    ],
    ["session.new", { kind: "k", detached: false }, hex(`${owner}00`, "0174", "016b")],
    ["session.append", { session, epoch: 7, data: bytes("AB") }, `${id}${epoch}4142`],
    ["session.replace", { session, epoch: 7, data: bytes("") }, `${id}${epoch}`],
    ["session.touch", { session, epoch: 7 }, `${id}${epoch}`],
    ["session.delete", { session, epoch: 7 }, `${id}${epoch}`],
    ["session.store", { session, epoch: 7 }, `${id}${epoch}000000000000f0bf`],
    ["session.store", { session, epoch: 7, afterMs: 0 }, `${id}${epoch}0000000000000000`],
    [
      "session.take",
      { kinds: ["k", "mail", "k"] },
      hex(`${owner}0100`, "0200", "016b", "046d61696c"),
    ],
    ["session.take", { kinds: ["k"], count: 1_024 }, hex(`${owner}0004`, "0100", "016b")],
    ["session.revive", { session }, id],
    ["session.closekind", { kind: "mail" }, "046d61696c"],
  ];
  for (const [verb, request, expected] of table)
    test(`encodes ${verb} ${JSON.stringify(request)}`, () =>
      assert.equal(hexOf(verb, request), expected));

  test("encodes the operation that configures session kinds", () => {
    const writer = new OperationWriter();
    const operation = kindsOperation([kind("ab", { number: 7, spreadMs: 1 })], 2);
    assert.deepEqual([operation.code, operation.slot], [operationCodes.sessionNameKinds, 0]);
    write(writer, operation);
    const settings = ["88b340", "f03f", "3440", "3041", "4cdd40"]
      .map((end) => end.padStart(16, "0"))
      .join("");
    const node = "40".padStart(16, "0");
    assert.equal(writer.take().subarray(6).toString("hex"), `${node}010007000000${settings}026162`);
  });

  test("encoding an invalid kind fails an assertion", () => {
    assert.throws(() => kindsOperation([kind("a b")], 1), { name: "AssertionError" });
  });
});

suite("slots of session operations", () => {
  test("a session maps to the same slot as a record with the same tag", () => {
    for (const tag of ["t", "user 7", "Ёж", "{", "0123456789abcdef".repeat(4)]) {
      const text = sessionIdText(255, tag);
      const slot = slotOf(Buffer.from(`{${tag}}0d5d3807-5fbf-4228-a657-5a091c4e497f`));
      assert.equal(sessionSlot(text), slot, tag);
      assert.equal(
        sessionOperation("session.touch", { session: text, epoch: 1 }, context).slot,
        slot,
      );
      assert.equal(sessionOperation("session.revive", { session: text }, context).slot, slot);
      assert.equal(sessionOperation("session.new", { kind: "k", tag }, context).slot, slot);
      assert.equal(sessionOperation("session.new", { kind: "k" }, { ...context, tag }).slot, slot);
    }
  });
});

suite("validation of session requests before they reach the log", () => {
  const long = Buffer.alloc(limits.valueMaxBytes + 1);
  const bad: readonly (readonly [SessionVerb, object, string])[] = [
    ["session.new", {}, "BADVALUE"],
    ["session.new", { kind: "a,b" }, "BADVALUE"],
    ["session.new", { kind: 7 }, "BADVALUE"],
    ["session.new", { kind: "k", data: "text" }, "BADVALUE"],
    ["session.new", { kind: "k", data: long }, "TOOLARGE"],
    ["session.new", { kind: "k", detached: "yes" }, "BADVALUE"],
    ["session.new", { kind: "k", tag: "" }, "BADVALUE"],
    ["session.new", { kind: "k", tag: "a}b" }, "BADVALUE"],
    ["session.new", { kind: "k", tag: "a\nb" }, "BADVALUE"],
    ["session.new", { kind: "k", tag: "\ud800" }, "BADVALUE"],
    ["session.new", { kind: "k", tag: "x".repeat(65) }, "BADVALUE"],
    ["session.new", { kind: "k", tag: "Ё".repeat(33) }, "BADVALUE"],
    ["session.new", { kind: "k", tag: 7 }, "BADVALUE"],
    ["session.append", { session, epoch: 1 }, "BADVALUE"],
    ["session.append", { session, epoch: 1, data: long }, "TOOLARGE"],
    ["session.replace", { session, epoch: 1, data: long }, "TOOLARGE"],
    ["session.replace", { session, epoch: 1, data: [1] }, "BADVALUE"],
    ["session.touch", { session }, "BADVALUE"],
    ["session.touch", { session, epoch: -1 }, "BADVALUE"],
    ["session.touch", { session, epoch: 1.5 }, "BADVALUE"],
    ["session.touch", { session, epoch: 2 ** 53 }, "BADVALUE"],
    ["session.touch", { session, epoch: "1" }, "BADVALUE"],
    ["session.delete", { session: "x", epoch: 1 }, "BADSESSION"],
    ["session.store", { session, epoch: 1, afterMs: -1 }, "BADVALUE"],
    ["session.store", { session, epoch: 1, afterMs: 0.5 }, "BADVALUE"],
    ["session.store", { session, epoch: 1, afterMs: limits.delayMaxMs + 1 }, "BADVALUE"],
    ["session.take", { kinds: [] }, "BADVALUE"],
    ["session.take", { kinds: "k" }, "BADVALUE"],
    ["session.take", { kinds: ["a b"] }, "BADVALUE"],
    ["session.take", { kinds: Array.from({ length: 257 }, (_, i) => `k${i}`) }, "BADVALUE"],
    ["session.take", { kinds: ["k"], count: 0 }, "BADVALUE"],
    ["session.take", { kinds: ["k"], count: 1_025 }, "BADVALUE"],
    ["session.revive", { session: undefined }, "BADSESSION"],
    ["session.get", { session }, "NOTSUPPORTED"],
    ["session.list", {}, "NOTSUPPORTED"],
    ["session.kinds", {}, "NOTSUPPORTED"],
  ];
  for (const [verb, request, code] of bad)
    test(`${verb} ${JSON.stringify(request, (_, value: unknown) => (value === long ? "1 MiB and a byte" : value)).slice(0, 80)} fails with ${code}`, () => {
      assert.throws(() => hexOf(verb, request), { name: "TrubaError", code });
    });

  test("accepts session requests whose fields are at their limits", () => {
    const most = Number.MAX_SAFE_INTEGER;
    hexOf("session.new", {
      kind: "k".repeat(64),
      tag: "Ё".repeat(32),
      data: Buffer.alloc(limits.valueMaxBytes),
    });
    hexOf("session.touch", { session: `{t}${most.toString(16).padStart(16, "0")}`, epoch: most });
    hexOf("session.store", { session, epoch: 0, afterMs: limits.delayMaxMs });
    hexOf("session.take", { kinds: Array.from({ length: 256 }, (_, i) => `k${i}`), count: 1_024 });
  });
});

suite("session ids", () => {
  test("a session id is {tag} followed by 16 hexadecimal digits, and round-trips", () => {
    for (const [number, tag, text] of [
      [1, "t", "{t}0000000000000001"],
      [Number.MAX_SAFE_INTEGER, "a{b", "{a{b}001fffffffffffff"],
      [255, "Ёж 7", "{Ёж 7}00000000000000ff"],
    ] as const) {
      assert.equal(sessionIdText(number, tag), text);
      assert.deepEqual(parseSessionId(text), { number, tag: Buffer.from(tag) });
    }
  });

  test("rejects a malformed session id with BADSESSION and a message of bounded length", () => {
    const bad = [
      "",
      "7",
      "{t}",
      "t0000000000000001",
      "{}0000000000000001",
      "{t}000000000000001",
      "{t}00000000000000001",
      "{t}00000000000000FF",
      "{t}0020000000000000",
      "{t}-000000000000001",
      "{a}b}0000000000000001",
      " {t}0000000000000001",
      "{t}0000000000000001 ",
      "{t\n}0000000000000001",
      `{${"x".repeat(65)}}0000000000000001`,
      `{${"Ё".repeat(33)}}0000000000000001`,
      "{\udc00}0000000000000001",
      "x".repeat(1_000_000),
    ];
    for (const text of bad)
      assert.throws(
        () => parseSessionId(text),
        (error: Error & { code: string }) =>
          error.code === "BADSESSION" && error.message.length < 250,
        text.slice(0, 50),
      );
  });
});

test("building a session response from the wrong kind of outcome fails an assertion", () => {
  for (const verb of ["session.touch", "session.take"] as const)
    assert.throws(() => sessionResponse(verb, { kind: "done" }), { name: "AssertionError" });
});
