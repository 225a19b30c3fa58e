/** The library's sessions and session handlers, in process, over RESP and over HTTP. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { suite, test } from "node:test";
import { z } from "zod";
import type { TrubaError } from "../../../src/base/errors.ts";
import { bytes, session } from "../../../src/client/definitions.ts";
import { pluck, until } from "../../support/checks.ts";
import { suiteWorld, ways } from "../ways.ts";

const step = z.object({ step: z.string() });
const kindOf = (name: string, repeats = 20) =>
  session(name, { record: step, delay: 0, spread: 0, repeats });
const plain = kindOf("plain");
const abandoned = kindOf("abandoned");
const handled = kindOf("handled");
const failing = kindOf("failing", 3);
const timed = kindOf("timed");
const silent = session("silent", { record: step, silence: "1s" });
const raw = session("raw", { record: bytes(), delay: 0, spread: 0 });
const kinds = [plain, abandoned, handled, failing, timed, silent, raw];
const quick = { first: "1ms", max: "5ms" } as const;

suite("sessions in the client", { concurrency: true }, () => {
  for (const way of ways) {
    const here = suiteWorld(way, { sessions: kinds });

    suite(`sessions, ${way}`, { concurrency: true }, () => {
      test("a session's records can be appended and replaced, and are deleted with the session", async () => {
        const sessions = here.db.sessions(plain);
        const own = await sessions.new({ step: "a" }, { tag: "t1" });
        assert.match(own.id, /^\{t1\}[0-9a-f]{16}$/);
        await own.append({ step: "b" });
        assert.deepEqual(own.records, [{ step: "a" }, { step: "b" }]);
        const seen = await sessions.get(own.id);
        assert.deepEqual([seen.state, seen.records], ["active", own.records]);
        await own.replace({ step: "c" });
        await own.touch();
        assert.deepEqual((await sessions.get(own.id)).records, [{ step: "c" }]);
        assert.deepEqual(pluck(await sessions.list({ state: "active" }), "session"), [own.id]);
        const names = (await sessions.kinds()).map((one) => one.kind);
        assert.deepEqual(names.toSorted(), kinds.map((one) => one.kind).toSorted());
        await own.delete();
        assert.equal(own.settled, true);
        await assert.rejects(sessions.get(own.id), { code: "NOSESSION" });
        await assert.rejects(own.append({ step: "d" }), /was already deleted/);
      });

      test("records without a schema are bytes", async () => {
        const own = await here.db.sessions("raw").new("text");
        await own.append(Uint8Array.of(0, 255));
        assert.deepEqual(
          (await here.db.sessions(raw).get(own.id)).records.map((one) => [...one]),
          [
            [116, 101, 120, 116],
            [0, 255],
          ],
        );
        await own.delete();
      });

      test("P4: a session that leaves its scope unsettled is handled immediately", async () => {
        const sessions = here.db.sessions(abandoned);
        let id = "";
        {
          await using own = await sessions.new({ step: "a" });
          id = own.id;
        }
        const got = new Promise<unknown[]>((resolve) => {
          const handling = sessions.handle({}, async (one) => {
            await one.delete();
            resolve([one.id, one.repeats, one.records]);
            setTimeout(() => void handling.stop(), 1);
            return undefined;
          });
        });
        assert.deepEqual(await got, [id, 1, [{ step: "a" }]]);
      });

      test("a handler is called with the current records until it deletes or stores the session", async () => {
        const sessions = here.db.sessions(handled);
        const asked: string[][] = [];
        await using handling = sessions.handle({ concurrency: 2 }, (one) => {
          const steps = one.records.map((record) => record.step);
          asked.push(steps);
          if (asked.length === 5) return { delete: true };
          if (steps.length === 1) return { append: { step: "b" } };
          return one.repeats === 1 ? { store: 0 } : { replace: { step: "c" } };
        });
        const own = await sessions.new({ step: "a" });
        await own.store(0);
        await until(async () => (await sessions.list()).length === 0, "it is deleted");
        assert.deepEqual(asked, [["a"], ["a", "b"], ["a", "b"], ["c"], ["c", "b"]]);
        await handling.stop();
      });

      test("a session whose handler throws or returns nothing is retried until dead, and can be revived", async () => {
        const sessions = here.db.sessions(failing);
        const errors: string[] = [];
        let heal = false;
        const repeats: number[] = [];
        await using handling = sessions.handle(
          { backoff: quick, onError: (error) => void errors.push((error as Error).message) },
          (one) => {
            repeats.push(one.repeats);
            if (heal) return { delete: true };
            if (one.repeats === 1) throw new Error("thrown");
            return undefined;
          },
        );
        const own = await sessions.new({ step: "a" });
        await own.store(0);
        await until(
          async () => (await sessions.list({ state: "dead" })).length === 1,
          "it is dead",
        );
        assert.deepEqual(repeats, [1, 2, 3]);
        assert.equal(errors[0], "thrown");
        assert.match(errors[1] ?? "", /returned without deleting or storing it/);
        heal = true;
        await sessions.revive(own.id);
        await until(async () => (await sessions.list()).length === 0, "it is done");
        await handling.stop();
      });

      test("a session handler that times out is aborted and fenced, and its session is retried", async () => {
        const sessions = here.db.sessions(timed);
        const reasons: unknown[] = [];
        const late: unknown[] = [];
        await using handling = sessions.handle(
          { timeout: "40ms", backoff: quick },
          async (one, { signal }) => {
            if (one.repeats > 1) return { delete: true };
            await once(signal, "abort");
            reasons.push(signal.reason);
            await one.append({ step: "late" }).catch((error: unknown) => void late.push(error));
            return { delete: true };
          },
        );
        const own = await sessions.new({ step: "a" });
        await own.store(0);
        await until(
          async () => (await sessions.list()).length === 0,
          "the second try has succeeded",
        );
        assert.match(String(reasons[0]), /TimeoutError/);
        assert.equal((late[0] as TrubaError).code, "FENCED");
        await handling.stop();
      });

      test("a session's owner is fenced once the silent session has got a signal, and its signal aborts", async () => {
        const sessions = here.db.sessions(silent);
        const own = await sessions.new({ step: "a" });
        await until(async () => (await sessions.get(own.id)).state === "stored", "it is stored");
        await sessions.signal(own.id);
        await assert.rejects(own.append({ step: "b" }), { code: "FENCED" });
        assert.equal(own.signal.aborted, true);
        assert.equal((own.signal.reason as TrubaError).code, "FENCED");
      });
    });
  }
});
