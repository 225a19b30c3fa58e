/** Tokens and roles on the client port (docs/operations/security.md#tokens). */
import assert from "node:assert/strict";
import { inspect } from "node:util";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { Access, allows, hashOf } from "../../src/server/access.ts";
import type { Role } from "../../src/server/access.ts";
import { commandTable } from "../../src/server/resp/command-table.ts";
import { keyOf } from "../support/numbered.ts";
import { tokenOf } from "./ports.ts";
import { request, TestServer } from "./test-server.ts";

const named = (name: string, role: Role) => tokenOf(name, role, `secret of ${name}`);

const bytes = (text: string): Buffer => Buffer.from(text);

const all = [
  named("reader", "read"),
  named("app", "write"),
  named("boss", "admin"),
  named("node-2", "peer"),
];

suite("Access", () => {
  test("without tokens, every client has the admin role", () => {
    const access = new Access([]);
    assert.equal(access.required, false);
    assert.deepEqual(access.anonymousGrant, { name: "default", role: "admin" });
    assert.deepEqual(access.authenticate(bytes("anything")), { name: "default", role: "admin" });
  });

  test("with tokens, a client has no role until it presents a valid secret", () => {
    const access = new Access(all);
    assert.equal(access.required, true);
    assert.equal(access.anonymousGrant, undefined);
    assert.deepEqual(access.authenticate(bytes("secret of app")), { name: "app", role: "write" });
    for (const wrong of ["", "secret of", "secret of app ", "app", all[1]?.sha256 ?? ""]) {
      assert.equal(access.authenticate(bytes(wrong)), undefined, wrong);
    }
    assert.equal(access.failures, 5);
  });

  test('a user name must match the token\'s name, and "default" matches any token', () => {
    const access = new Access(all);
    assert.equal(access.authenticate(bytes("secret of app"), "app")?.name, "app");
    assert.equal(access.authenticate(bytes("secret of app"), "default")?.name, "app");
    assert.equal(access.authenticate(bytes("secret of app"), "boss"), undefined);
    assert.equal(access.authenticate(bytes("secret of app"), ""), undefined);
  });

  test("Access keeps only hashes, and retains no secret after authenticating", () => {
    const access = new Access(all);
    access.authenticate(bytes("secret of app"));
    const inside = inspect(access, { depth: 10, showHidden: true });
    assert.ok(!inside.includes("secret of app"));
    assert.ok(!JSON.stringify(access).includes("secret"));
    assert.equal(hashOf(bytes("abc")).toString("hex").slice(0, 16), "ba7816bf8f01cfea");
  });

  test("each role grants exactly the permissions listed for it", () => {
    const reach = {
      peer: [],
      read: ["read"],
      write: ["read", "write"],
      admin: ["read", "write", "admin"],
    };
    for (const role of ["peer", "read", "write", "admin"] as const) {
      const may = (["read", "write", "admin"] as const).filter((needed) =>
        allows({ name: "x", role }, needed),
      );
      assert.deepEqual(may, reach[role]);
    }
  });
});

function startServer(): Promise<TestServer> {
  return TestServer.start({ tokens: all });
}

function set(value: string): string {
  return request("SET", keyOf(1), value);
}

suite("authentication on the client port", () => {
  const noAuth = "-NOAUTH Authentication required.\r\n";

  test("an unauthenticated client gets NOAUTH for all but AUTH, HELLO, QUIT and RESET", async () => {
    await using server = await startServer();
    for (const command of commandTable()) {
      if (command.name === "QUIT") continue;
      const wire = server.connect();
      const words = Array.from({ length: Math.abs(command.arity) }, (_, at) =>
        at === 0 ? command.name : "1",
      );
      const answer = await wire.call(...words);
      // The reply to a failed AUTH is delayed.
      const starts = { HELLO: "-NOAUTH HELLO must be called", RESET: "+RESET\r\n", AUTH: "" };
      const expected = Object.entries(starts).find(([name]) => name === command.name)?.[1];
      if (expected === undefined) assert.equal(answer, noAuth, command.name);
      else assert.ok(answer.startsWith(expected) && answer !== noAuth, command.name);
      wire.hangUp();
    }
    const open = commandTable().filter(({ role }) => role === "none");
    assert.deepEqual(open.map(({ name }) => name).toSorted(), ["AUTH", "HELLO", "QUIT", "RESET"]);
  });

  test("a client can authenticate with AUTH token, AUTH name token, or HELLO AUTH", async () => {
    await using server = await startServer();
    for (const words of [
      ["AUTH", "secret of app"],
      ["AUTH", "app", "secret of app"],
      ["AUTH", "default", "secret of app"],
      ["HELLO", "3", "AUTH", "app", "secret of app"],
      ["HELLO", "2", "AUTH", "default", "secret of app", "SETNAME", "me"],
      ["hello", "3", "setname", "me", "auth", "default", "secret of app"],
    ]) {
      const wire = server.connect();
      const answer = await wire.ask(request(...words) + request("ACL", "WHOAMI"));
      assert.match(answer, /^(\+OK|%9|\*18)\r\n/);
      assert.ok(answer.endsWith("$3\r\napp\r\n"), answer);
    }
  });

  test("each pipelined request is authorized by the last AUTH that precedes it", async () => {
    await using server = await startServer();
    const wire = server.connect();
    const sent = [
      set("before"),
      request("AUTH", "secret of app"),
      set("as app"),
      request("AUTH", "secret of reader"),
      set("as reader"),
      request("GET", keyOf(1)),
    ];
    const answer = await wire.ask(sent.join(""));
    const refused =
      "-NOPERM User reader has no permissions to run the 'set' command; its token has the role read, and write is needed\r\n";
    assert.equal(answer, `${noAuth}+OK\r\n+OK\r\n+OK\r\n${refused}$6\r\nas app\r\n`);
  });

  test("a wait for the archive needs the role write", async () => {
    await using server = await startServer();
    const wire = server.connect();
    await wire.call("AUTH", "secret of reader");
    assert.match(await wire.call("TRUBA.ARCHIVED"), /^-NOPERM/);
    await wire.call("AUTH", "secret of app");
    assert.match(await wire.call("TRUBA.ARCHIVED"), /^-BADCONFIG the node runs without an archive/);
  });

  test("each WRONGPASS is delayed, and repeated failures close the connection", async () => {
    await using server = await startServer();
    const wire = server.connect();
    const wrong = "-WRONGPASS invalid username-password pair or user is disabled.\r\n";
    assert.equal(await wire.call("AUTH", "guess 1"), "");
    await server.clock.advanceSettled(limits.authenticationFailureDelayMs);
    assert.equal(wire.take(), wrong);
    const tries = limits.authenticationFailuresMaxCount;
    for (let at = 2; at <= tries + 5; at++) wire.send(request("AUTH", `guess ${at}`));
    wire.send(request("AUTH", "secret of boss"));
    await server.clock.advanceSettled(limits.authenticationFailureDelayMs);
    assert.equal(wire.take(), "");
    await server.clock.advanceSettled(limits.authenticationFailureDelayMs);
    assert.equal(wire.take(), wrong);
    await server.clock.advanceSettled(limits.authenticationFailureDelayMs * (tries - 2));
    assert.equal(wire.take(), wrong.repeat(tries - 2));
    assert.equal(wire.state, "ended");
    assert.equal(server.context.access.failures, tries);
  });

  test("a failed AUTH keeps the connection's earlier token, and RESET drops it", async () => {
    await using server = await startServer();
    const wire = server.connect();
    await wire.call("AUTH", "secret of app");
    wire.send(request("AUTH", "wrong"));
    wire.send(request("ACL", "WHOAMI"));
    await server.clock.advanceSettled(limits.authenticationFailureDelayMs);
    assert.match(wire.take(), /^-WRONGPASS .*\r\n\$3\r\napp\r\n$/);
    assert.equal(
      await wire.ask(request("RESET") + request("ACL", "WHOAMI")),
      `+RESET\r\n${noAuth}`,
    );
  });

  test("HELLO with a wrong token changes neither the protocol nor the client name", async () => {
    await using server = await startServer();
    const wire = server.connect();
    wire.send(request("HELLO", "3", "AUTH", "boss", "secret of app", "SETNAME", "x"));
    await server.clock.advanceSettled(limits.authenticationFailureDelayMs);
    assert.match(wire.take(), /^-WRONGPASS /);
    const [session] = server.context.sessions.values();
    assert.deepEqual([session?.name, session?.respVersion], ["", 2]);
  });

  test("P8: an unauthenticated client is limited in requests and in buffered bytes", async () => {
    await using server = await startServer();
    const wire = server.connect();
    assert.equal(
      await wire.ask(request("PING").repeat(limits.unauthenticatedMaxRequests + 10)),
      noAuth.repeat(limits.unauthenticatedMaxRequests),
    );
    assert.equal(wire.state, "ended");
    for (const start of ["*2\r\n$3\r\nGET\r\n$1000000\r\n", "SET key "]) {
      const holder = server.connect();
      await holder.deliver(start + "x".repeat(limits.unauthenticatedHeldMaxBytes / 4));
      assert.equal(holder.state, "open");
      await holder.deliver("x".repeat(limits.unauthenticatedHeldMaxBytes));
      assert.equal(holder.state, "destroyed");
    }
  });

  test("a client may send a large request in the same chunk as its AUTH", async () => {
    await using server = await startServer();
    const wire = server.connect();
    const large = request("SET", keyOf(2), "x".repeat(1_000_000));
    await wire.deliver(request("AUTH", "secret of app") + large.slice(0, 500_000));
    assert.equal(await wire.ask(large.slice(500_000)), "+OK\r\n+OK\r\n");
  });

  test("a connection that does not authenticate in time is closed; others stay open", async () => {
    await using server = await startServer();
    const [silent, talker, friend] = [server.connect(), server.connect(), server.connect()];
    await talker.call("PING");
    await friend.call("AUTH", "secret of reader");
    await server.clock.advanceSettled(limits.authenticationMaxMs - 6_000);
    assert.deepEqual([silent.state, talker.state], ["open", "open"]);
    await server.clock.advanceSettled(12_000);
    assert.deepEqual(
      [silent.state, talker.state, friend.state],
      ["destroyed", "destroyed", "open"],
    );
  });

  test("the line protocol requires AUTH too, and delays the error for a wrong token", async () => {
    await using server = await startServer();
    const wire = server.connect();
    const key = keyOf(3);
    assert.equal(
      await wire.ask(`SET ${key} x\nPING\nNOSUCH\nREQUEST\n`),
      "Error: Authentication required.\n".repeat(4),
    );
    assert.equal(await wire.ask(`AUTH secret\n`), "");
    await server.clock.advanceSettled(limits.authenticationFailureDelayMs);
    assert.match(wire.take(), /^Error: invalid username-password pair/);
  });

  test("the line protocol enforces the same roles as RESP", async () => {
    await using server = await TestServer.start({
      tokens: [tokenOf("reader", "read", "r"), tokenOf("app", "write", "w")],
    });
    const wire = server.connect();
    const key = keyOf(3);
    assert.equal(await wire.ask(`AUTH w\nSET ${key} x\n`), "OK\nCreated (1 replicas)\n");
    const answer = await wire.ask(`AUTH r\nGET ${key}\nDELETE ${key}\n`);
    assert.match(
      answer,
      /^OK\nx\nError: User reader has no permissions to run the 'delete' command/,
    );
  });

  test("a peer token grants no command on the client port", async () => {
    await using server = await startServer();
    const wire = server.connect();
    const answer = await wire.ask(request("AUTH", "secret of node-2") + request("PING"));
    assert.match(answer, /^\+OK\r\n-NOPERM User node-2 .* 'ping' /);
  });
});
