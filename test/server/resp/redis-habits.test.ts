/** Common Redis usage patterns whose results cannot be compared with redis-server. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { hashOf } from "../../../src/server/access.ts";
import { commandTable } from "../../../src/server/resp/command-table.ts";
import { substitutes } from "../../../src/server/resp/unknown-command.ts";
import { keyOf } from "../../support/numbered.ts";
import { withFollower } from "../member-clients.ts";
import { TestServer } from "../test-server.ts";

suite("common Redis usage patterns", () => {
  test("only the holder of a lock can extend or release it", () =>
    withFollower(async ({ follower }) => {
      for (const key of ["lock", "k".repeat(500)]) {
        const script =
          "SET @ me NX EX 5; SET @ you IFEQ you; SET @ me IFEQ me EX 90; TTL @; GET @; DELEX @ IFEQ me; SET @ me IFEQ me";
        assert.equal(await follower.ask(script.replaceAll("@", key)), "+OK $-1 +OK :90 me :1 $-1");
      }
    }));

  test("EXECABORT names the first error or the failed command, including a rejected WATCH", () =>
    withFollower(async ({ follower }) => {
      assert.match(
        await follower.ask("MULTI; LPUSH a 1; GET; EXEC"),
        /first: ERR unk.*QUEUE\.PUSH/,
      );
      const late = "WATCH a; MULTI; MGET a a; PING; SET a 1 XX; EXEC";
      assert.match(await follower.ask(late), /EXECABORT NOTFOUND 2 /);
      const unwatched = `WATCH a ${"k".repeat(513)}; MULTI; SET a 1; EXEC; GET a`;
      assert.match(await follower.ask(unwatched), /first: BADKEY .* \$-1$/);
    }));

  test("P3: MSET accepts a request id, and the expiry of a watched record aborts EXEC", () =>
    withFollower(async ({ follower }) => {
      const once = "MSET {t}a 1 {t}b 2 REQUEST id";
      assert.equal(await follower.ask(`${once}; DEL {t}a; ${once}; DBSIZE`), "+OK :1 +OK :1");
      await follower.ask("SET a 1 PX 500; WATCH a", 1_000);
      assert.equal(await follower.ask("MULTI; EXEC"), "+OK *-1");
    }));

  test("MSET, DEL and UNLINK treat request in lower case as a key", () =>
    withFollower(async ({ follower }) => {
      for (const remove of ["DEL", "UNLINK"]) {
        const set = "MSET {request}a 1 request 2; SET b 3; GET request";
        assert.equal(await follower.ask(set), "+OK +OK 2");
        assert.equal(await follower.ask(`${remove} {request}a request b; DBSIZE`), ":3 :0");
      }
      assert.equal(await follower.ask("INCR n request id; INCR n request id"), ":1 :1");
    }));

  test("request is text where it is a payload or the value of an option", () =>
    withFollower(async ({ leader }) => {
      const compared = "SET k request; SET k v IFEQ request GET; GET k";
      assert.equal(await leader.ask(compared), "+OK request v");
      const once = "SET k w IFEQ IFEQ REQUEST id";
      assert.equal(await leader.ask(`SET k IFEQ; ${once}; ${once}`), "+OK +OK +OK");
      const create = "QUEUE.CREATE request; QUEUE.CREATE {request}q DEADLETTER request IFABSENT";
      assert.match(await leader.ask(create), /created :1 .*created :1$/);
      const push = "QUEUE.PUSHMANY request 2 REQUEST x";
      const pushes = `${push}; ${push} REQUEST a; ${push} REQUEST a; QUEUE.COUNT request`;
      assert.match(await leader.ask(pushes), /waiting :4/);
    }));

  test("P3: an increment with a request id is applied once and returns the same result again", () =>
    withFollower(async ({ follower, leader }) => {
      const once = "INCRBY n 9007199254740993 REQUEST a";
      assert.equal(await follower.ask(`${once}; DECR n`), ":9007199254740993 :9007199254740992");
      assert.equal(await leader.ask(`${once}; GET n`), ":9007199254740993 9007199254740992");
      assert.match(await leader.ask("INCR n REQUEST a"), /^-REQUESTREUSED/);
      const group = "MULTI; REQUEST b; INCR m; INCR m; EXEC";
      assert.match(await follower.ask(`${group}; ${group}; GET m`), /:1 :2 .* :1 :2 2$/);
      const aborted = "SET {t}a x; MULTI; INCR {t}b; INCR {t}a; EXEC; EXISTS {t}b";
      assert.match(await follower.ask(aborted), /EXECABORT ERR 1 value is not an integer.* :0$/);
    }));

  test("RECORD.SET rejects an invalid expiry with BADVALUE, the code that the library reports", () =>
    withFollower(async ({ follower }) => {
      assert.match(await follower.ask("RECORD.SET a v PX 0"), /^-BADVALUE PX is "0"/);
    }));

  test("P5: FLUSHALL deletes all records on every replica and keeps tasks", () =>
    withFollower(async ({ follower, leader }) => {
      const sets = Array.from({ length: 3_000 }, (_, i) => `SET \xff${i} v`);
      await leader.ask(`QUEUE.CREATE q; QUEUE.PUSH q job; ${sets.join("; ")}`);
      assert.match(await follower.ask("KEYS *; FLUSHALL; SET a 1", 500), /^\*3000 .* \+OK \+OK$/);
      assert.match(await leader.ask("KEYS *; QUEUE.COUNT q"), /^\*1 a \*\d+ waiting :1/);
      assert.match(await leader.ask("GET a; MGET b c; INFO"), /keyspace_hits:1 keyspace_misses:2/);
    }));

  test("requests queued after a waiting read still run when the client half-closes", () =>
    withFollower(async ({ follower, cluster }) => {
      await follower.ask("GET a; SET a 1; GET a", 0);
      follower.wire.shut();
      await cluster.pass(100);
      assert.equal(follower.wire.take(), "$-1\r\n+OK\r\n$1\r\n1\r\n");
      assert.equal(follower.wire.state, "ended");
    }));

  test("after an inline AUTH, the next request determines the protocol", async () => {
    const sha256 = hashOf(Buffer.from("secret")).toString("hex");
    await using server = await TestServer.start({
      tokens: [{ name: "check", role: "read", sha256 }],
    });
    for (const [next, answer] of [
      ["PING\r\n", /^\+OK\r\n\+PONG\r\n$/],
      [`GET ${keyOf(1)}\r\n`, /^\+OK\r\nNot found\n$/],
      [`SET ${keyOf(1)} v\r\n`, /^\+OK\r\nError: .*role read/],
    ] as const) {
      const text = `AUTH secret\r\n${next}`;
      assert.match(await server.connect().ask(text), answer);
      const slow = server.connect();
      for (const byte of text) slow.send(byte);
      await server.clock.settle();
      assert.match(slow.take(), answer);
    }
    const wrong = server.connect();
    wrong.send(`AUTH guess\r\nGET ${keyOf(1)}\r\n`);
    await server.clock.advanceSettled(2_000);
    assert.match(wrong.take(), /^-WRONGPASS .*\r\n-NOAUTH/);
  });

  test("hints exist only for unsupported commands and suggest only existing ones", () => {
    const known = new Set(commandTable().map(({ name }) => name));
    for (const [names, advice] of substitutes) {
      for (const name of names.split(" ")) assert.ok(!known.has(name), name);
      for (const name of advice.match(/[A-Z]+\.[A-Z]+/g) ?? []) assert.ok(known.has(name), name);
    }
  });
});
