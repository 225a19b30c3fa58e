/** The scenes of sessions and their kinds. */
import { must } from "../../../src/base/assert.ts";
import { operationCodes } from "../../../src/machines/operation.ts";
import { kindsLayout } from "../../../src/machines/sessions/kind-rows.ts";
import { kindsOperation } from "../../../src/machines/sessions/session-operation.ts";
import { type Scene, hourMs, job, large, small, traceparent } from "./scene-log.ts";

const kind = job.name;

export const sessionScenes: Readonly<Record<string, Scene>> = {
  sessions(log) {
    const first = log.call("session.new", { kind, data: large, tag: "own", detached: true });
    const { session } = first;
    log.call("session.append", { ...first, data: small });
    for (const data of [small, large]) log.call("session.signal", { session, data });
    log.call("session.touch", first);
    log.call("session.replace", { ...first, data: large });
    log.refuse("SESSIONTOOLONG", "session.append", { ...first, data: Buffer.alloc(job.maxBytes) });
    log.call("session.store", { ...first, afterMs: 500, reason: "busy" });
    log.refuse("FENCED", "session.touch", first);
    const take = () => {
      log.pass(hourMs);
      return log.call("session.take", { kinds: [kind], count: 2, waitMs: 0, detached: true })
        .sessions[0];
    };
    for (let held = take(); held !== undefined; held = take())
      log.call("session.store", { session, epoch: held.epoch });
    log.call("session.revive", { session });
    log.call("session.delete", { session, epoch: must(take()).epoch });
    log.refuse("NOSESSION", "session.signal", { session });
    const asleep = log.call("session.new", { kind, afterMs: 2 * hourMs, traceparent });
    log.call("session.signal", { session: asleep.session });
    take();
    log.call("session.signal", { session: asleep.session, kind, data: small });
    log.call("session.remove", { session: asleep.session, kind });
  },
  "turns of sessions"(log) {
    const open = () => log.call("session.new", { kind, data: small });
    for (const next of ["hold", "retry", "release", "dead", "delete"] as const)
      log.call("session.turn", { ...open(), next, records: [small, large] });
    const held = open();
    log.call("session.signal", { session: held.session, data: large });
    log.refuse("SIGNALLED", "session.turn", { ...held, next: "delete", seen: 0 });
    log.call("session.turn", { ...held, records: [large], replace: true, seen: 1 });
    log.call("session.turn", { ...held, next: "sleep", afterMs: 900, seen: 1 });
    log.call("session.turn", { ...open(), next: "retry", afterMs: 900, reason: "busy" });
    log.call("session.take", { kinds: [kind], count: 9 });
    log.call("session.turn", { ...open(), next: "dead", reason: "thrown", stack: "at b:2" });
  },
  kinds(log) {
    const other = { ...job, name: "other", number: 2 };
    log.call("session.new", { kind });
    // Only earlier versions write this code.
    log.apply({
      code: operationCodes.sessionKinds,
      encode: (writer) => kindsLayout.write(writer, [other]),
    });
    for (const kinds of [[job, other], [{ ...job, delayMs: 7 }]])
      log.apply(kindsOperation(kinds, 2));
    log.refuse("NOKIND", "session.new", { kind: "missing" });
    log.call("session.closekind", { kind });
    log.refuse("KINDCLOSED", "session.new", { kind });
    const { name: _, ...settings } = job;
    log.call("session.createkind", { ...settings, kind: "made", number: 3 });
    for (const alter of [false, true])
      log.once(log.operation("session.createkind", { kind: "made", number: 3, delayMs: 9, alter }));
    log.once(log.operation("session.createkind", { kind: "same-number", number: 3 }));
    log.call("session.createkind", { kind: "unnumbered" });
    log.call("session.new", { kind: "made" });
  },
};
