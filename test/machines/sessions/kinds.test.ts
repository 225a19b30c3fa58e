import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { operationCodes } from "../../../src/machines/operation.ts";
import { kindsLayout } from "../../../src/machines/sessions/kind-rows.ts";
import {
  type KindSettings,
  checkKinds,
  kindDefaults,
} from "../../../src/machines/sessions/kinds.ts";
import { kindsOperation } from "../../../src/machines/sessions/session-operation.ts";
import { isKindName } from "../../../src/protocol/text-formats.ts";
import { pluck } from "../../support/checks.ts";
import { SessionReplica, kind } from "./session-replica.ts";

const mail = kind("mail", { number: 1, delayMs: 1_000 });
const both = kind("both", { number: 3 });
const bill = kind("bill", { number: 2, spreadMs: 3, maxRepeats: 4, maxBytes: 5, silenceMs: 6_000 });

function shown(replica: SessionReplica): string[] {
  return replica.stack.sessions
    .read("session.kinds", {})
    .kinds.map(({ kind: name, number, closed }) => `${number} ${name}${closed ? " closed" : ""}`);
}

suite("session kinds in the replicated state", () => {
  test("session.kinds lists the configured kinds with their settings", () => {
    const replica = new SessionReplica({ kinds: [bill, mail] });
    const { name: _mail, ...mailSettings } = mail;
    const { name: _bill, ...billSettings } = bill;
    assert.deepEqual(replica.stack.sessions.read("session.kinds", {}).kinds, [
      { kind: "mail", ...mailSettings, closed: false },
      { kind: "bill", ...billSettings, closed: false },
    ]);
  });

  test("kindsDiffer detects an added kind, a missing kind and any changed setting", () => {
    const { sessions } = new SessionReplica({ kinds: [mail, bill] }).stack;
    assert.equal(sessions.kindsDiffer([bill, mail], 1), false);
    assert.equal(sessions.kindsDiffer([mail], 1), true);
    assert.equal(sessions.kindsDiffer([], 1), true);
    assert.equal(sessions.kindsDiffer([mail, bill, kind("post", { number: 3 })], 1), true);
    for (const field of [
      "number",
      "delayMs",
      "spreadMs",
      "maxRepeats",
      "maxBytes",
      "silenceMs",
    ] as const)
      assert.equal(
        sessions.kindsDiffer([{ ...mail, [field]: mail[field] + 7 }, bill], 1),
        true,
        field,
      );
    assert.equal(sessions.kindsDiffer([{ ...mail, name: "post" }, bill], 1), true);
    assert.equal(new SessionReplica().stack.sessions.kindsDiffer([], 1), false);
  });

  test("applying a kind configuration removes all differences and is idempotent", () => {
    const replica = new SessionReplica({ kinds: [mail, bill] });
    const lives: readonly KindSettings[][] = [
      [{ ...mail, silenceMs: 9_000 }],
      [],
      [bill],
      [
        { ...bill, name: "mail" },
        { ...mail, name: "bill" },
      ],
    ];
    for (const kinds of lives) {
      replica.apply(kindsOperation(kinds, 1));
      assert.equal(replica.stack.sessions.kindsDiffer(kinds, 1), false);
      const { digest } = replica.state;
      replica.apply(kindsOperation(kinds, 1));
      assert.equal(replica.state.digest, digest);
    }
  });

  test("a node that drops a kind closes it only if no other node has configured it", () => {
    for (const order of [
      [1, 2],
      [2, 1],
    ]) {
      const replica = new SessionReplica();
      const named = new Map([
        [1, [mail, both]],
        [2, [bill, both]],
      ]);
      for (const node of order) replica.apply(kindsOperation(named.get(node) ?? [], node));
      assert.deepEqual(shown(replica), ["1 mail", "2 bill", "3 both"]);
      replica.apply(kindsOperation([], 1));
      assert.deepEqual(shown(replica), ["1 mail closed", "2 bill", "3 both"]);
    }
  });

  test("closekind closes a kind, and a node that configures it again reopens it", () => {
    const replica = new SessionReplica({ kinds: [mail, bill] });
    assert.deepEqual(replica.call("session.closekind", { kind: "mail" }), { closed: true });
    assert.deepEqual(replica.call("session.closekind", { kind: "mail" }), { closed: false });
    const text = replica.refused("KINDCLOSED", "session.new", { kind: "mail" });
    assert.equal(text, "kind mail is closed: it has no new sessions");
    replica.call("session.new", { kind: "bill" });
    replica.refused("NOKIND", "session.closekind", { kind: "none" });
    assert.equal(replica.stack.sessions.kindsDiffer([mail, bill], 1), true);
    replica.apply(kindsOperation([mail, bill], 1));
    replica.open();
  });

  test("P10: the first node to configure kinds takes over those from a released version's log", () => {
    const replica = new SessionReplica();
    const set = (kinds: readonly KindSettings[]) =>
      replica.apply({
        code: operationCodes.sessionKinds,
        slot: 0,
        encode: (writer) => kindsLayout.write(writer, kinds),
      });
    set([mail, bill]);
    set([bill, both]);
    assert.deepEqual(shown(replica), ["1 mail closed", "2 bill", "3 both"]);
    replica.apply(kindsOperation([both], 7));
    assert.deepEqual(shown(replica), ["1 mail closed", "2 bill closed", "3 both"]);
    replica.apply(kindsOperation([mail], 8));
    assert.deepEqual(shown(replica), ["1 mail", "2 bill closed", "3 both"]);
  });

  test("S19: a closed kind still delivers its sessions, and can be reopened", () => {
    const replica = new SessionReplica({ kinds: [mail, bill] });
    const session = replica.stored(0);
    replica.apply(kindsOperation([bill], 1));
    assert.deepEqual(shown(replica), ["1 mail closed", "2 bill"]);
    replica.refused("KINDCLOSED", "session.new", { kind: "mail" });
    const [taken] = replica.take(["mail"]);
    assert.equal(taken?.session, session);
    replica.call("session.append", { session, epoch: taken?.epoch ?? 0, data: Buffer.from("x") });
    replica.call("session.store", { session, epoch: taken?.epoch ?? 0 });
    replica.apply(kindsOperation([bill, mail], 1));
    replica.open();
    assert.deepEqual(shown(replica), ["1 mail", "2 bill"]);
  });

  test("S20: a renamed kind keeps its sessions, because its number identifies it", () => {
    const replica = new SessionReplica({ kinds: [mail] });
    const session = replica.stored(0);
    replica.apply(kindsOperation([{ ...mail, name: "letters" }], 1));
    assert.equal(replica.get(session).kind, "letters");
    replica.refused("NOKIND", "session.take", { kinds: ["mail"] });
    assert.equal(replica.take(["letters"])[0]?.session, session);
  });

  test("S20: a renumbered kind delivers the sessions of both numbers in a single order", () => {
    const replica = new SessionReplica({ kinds: [mail] });
    const first = replica.stored(0);
    const third = replica.stored(1_000);
    replica.apply(kindsOperation([{ ...mail, number: 9 }], 1));
    assert.deepEqual(shown(replica), ["1 mail closed", "9 mail"]);
    const second = replica.stored(0);
    const fourth = replica.stored(1_000);
    assert.deepEqual(replica.list({ kind: "mail" }), [first, third, second, fourth]);
    replica.pass(1_000);
    assert.deepEqual(replica.takeIds(["mail"]), [first, second, third, fourth]);
  });

  test("drops excess closed kinds, but never one that still has sessions", () => {
    const replica = new SessionReplica({ kinds: [mail] });
    const session = replica.stored(60_000);
    for (let i = 0; i < 3; i++) {
      const many = Array.from({ length: limits.kindsMaxCount }, (_, at) =>
        kind(`k${i}-${at}`, { number: 1_000 * (i + 1) + at }),
      );
      replica.apply(kindsOperation(many, 1));
      assert.equal(replica.stack.sessions.kindsDiffer(many, 1), false);
    }
    const { kinds } = replica.stack.sessions.read("session.kinds", {});
    assert.equal(kinds.length, 2 * limits.kindsMaxCount);
    assert.equal(kinds.filter(({ closed }) => closed).length, limits.kindsMaxCount);
    assert.equal(kinds[0]?.kind, "mail");
    assert.equal(replica.get(session).kind, "mail");
  });

  test("S18: a changed setting applies to existing sessions from the next operation on", () => {
    const replica = new SessionReplica({ kinds: [mail] });
    const handle = replica.open();
    const before = replica.get(handle.session).dueAtMs;
    replica.apply(kindsOperation([{ ...mail, silenceMs: 99_000, maxBytes: 1, delayMs: 0 }], 1));
    assert.equal(replica.get(handle.session).dueAtMs, before);
    replica.refused("SESSIONTOOLONG", "session.append", { ...handle, data: Buffer.from("xy") });
    assert.equal(replica.call("session.touch", handle).dueAtMs, replica.moment.timestamp + 99_000);
    assert.equal(replica.call("session.store", handle).dueAtMs, replica.moment.timestamp);
  });
});

suite("checkKinds", () => {
  test("checkKinds accepts the default settings and an empty list", () => {
    assert.deepEqual(checkKinds([{ ...kindDefaults, name: "mail", number: 1 }]), []);
    assert.deepEqual(checkKinds([]), []);
  });

  test("checkKinds checks each setting against an inclusive range", () => {
    const ranges = [
      ["number", 0, 4_294_967_295],
      ["delayMs", 0, limits.delayMaxMs],
      ["spreadMs", 0, limits.delayMaxMs],
      ["maxRepeats", 0, limits.deliveriesMaxCount],
      ["maxBytes", 0, limits.sessionMaxBytes],
      ["silenceMs", limits.silenceMinMs, limits.delayMaxMs],
    ] as const;
    for (const [field, min, max] of ranges) {
      for (const value of [min, max])
        assert.deepEqual(checkKinds([{ ...mail, [field]: value }]), [], `${field} ${value}`);
      for (const value of [min - 1, max + 1, min + 0.5, Number.NaN])
        assert.deepEqual(checkKinds([{ ...mail, [field]: value }]), [
          {
            kind: "mail",
            field,
            text: `${field} of kind mail is ${value}; it must be a whole number from ${min} to ${max}`,
          },
        ]);
    }
  });

  test("checkKinds reports all problems together: bad names, duplicates and too many kinds", () => {
    const problems = checkKinds([
      mail,
      { ...bill, number: 1 },
      { ...mail, number: 3 },
      kind("a b", { number: 4 }),
    ]);
    assert.deepEqual(
      problems.map((problem) => `${problem.kind} ${problem.field}`),
      ["bill number", "mail name", "a b name"],
    );
    const many = Array.from({ length: limits.kindsMaxCount + 1 }, (_, i) =>
      kind(`k${i}`, { number: i }),
    );
    assert.deepEqual(pluck(checkKinds(many), "text"), [
      "there are 257 session kinds; the limit is 256",
    ]);
  });

  test("a kind name is 1 to 64 printable ASCII characters, without spaces or commas", () => {
    for (const name of ["a", "!", "~", "mail.retry-2", "x".repeat(64)])
      assert.ok(isKindName(name), name);
    for (const name of ["", "a,b", "a b", "x".repeat(65), "Ё", "a\n", "\x7f", 7, undefined])
      assert.equal(isKindName(name), false, String(name));
  });
});
