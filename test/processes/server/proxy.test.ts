/** Runs a node behind nginx, configured as in docs/operations/security.md#behind-a-proxy. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { WebSocket } from "ws";
import { eventually } from "../../support/checks.ts";
import { Deadline } from "../../support/durations.ts";
import { notBuilt, anyPort, missing, ServerProcess } from "../../support/processes/program.ts";
import { repository } from "../../support/repository.ts";
import { freePort, TemporaryDirectory } from "../../support/resources.ts";

// @inputs docs/operations/security.md

const page = readFileSync(join(repository, "docs/operations/security.md"), "utf8");
const location = /```nginx\n([^]*?)```/.exec(page)?.[1] ?? "";
const map = /`(map \$http_upgrade [^`]*)`/.exec(page)?.[1] ?? "";

suite("behind nginx", { skip: notBuilt || missing("nginx") }, () => {
  const directory = new TemporaryDirectory();
  const node = new ServerProcess({
    http: anyPort,
    flags: ["--http-origins", "http://truba.example"],
  });
  let nginx: ChildProcess | undefined;
  let port = 0;
  before(async () => {
    port = await freePort();
    await node.start();
    const file = join(directory.path, "nginx.conf");
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
      .map((name) => `${name}_temp_path ${directory.path}/${name};`)
      .join(" ");
    writeFileSync(
      file,
      `pid ${directory.path}/pid; error_log ${directory.path}/errors; events {}
      http { access_log off; gzip on; ${temporary} ${map}
        server { listen 127.0.0.1:${port}; ${location.replace("http://127.0.0.1:8080", node.url)} } }`,
    );
    nginx = spawn("nginx", ["-c", file, "-g", "daemon off; master_process off;"], {
      stdio: "ignore",
    });
    await eventually(
      () =>
        fetch(`http://127.0.0.1:${port}/health/live`).then(
          ({ ok }) => ok,
          () => false,
        ),
      () => readFileSync(join(directory.path, "errors"), "utf8"),
    );
  });
  after(async () => {
    nginx?.kill();
    await node[Symbol.asyncDispose]();
    directory[Symbol.dispose]();
  });

  test("nginx forwards server-sent events without buffering them", async () => {
    const stop = new AbortController();
    const url = `http://127.0.0.1:${port}/v1/documents/default/events`;
    const { status, body } = await fetch(url, { signal: stop.signal });
    assert.equal(status, 200);
    // A buffering proxy would hold back the first event forever, since no more data follows.
    using _ = new Deadline(30_000, () => stop.abort(new Error("no event arrived for 30 s")));
    for await (const bytes of body ?? []) {
      assert.match(Buffer.from(bytes).toString(), /^event: snapshot/);
      break;
    }
  });

  test("nginx forwards WebSocket connections", async () => {
    const socket = new WebSocket(`ws://127.0.0.1:${port}/v1/documents/default/events`);
    const [message] = (await once(socket, "message")) as [Buffer];
    assert.match(message.toString(), /"kind":"snapshot"/);
    socket.close();
    await once(socket, "close");
  });

  test("a page at the proxy's origin may push a task", () => {
    const url = `http://127.0.0.1:${port}/v1/queues/default/tasks`;
    const headers = [
      "Host: truba.example",
      "Origin: http://truba.example",
      "Content-Type: text/plain",
    ];
    const given = headers.flatMap((header) => ["-H", header]);
    const args = ["-sS", "--max-time", "10", "--data", "hello", ...given, url];
    const { stdout } = spawnSync("curl", args, { encoding: "utf8" });
    assert.match(stdout, /"duplicate":false/);
  });
});
