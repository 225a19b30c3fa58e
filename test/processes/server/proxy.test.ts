/** Runs a node behind nginx, configured as in docs/operations/security.md#behind-a-proxy. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { WebSocket } from "ws";
import { Certificates } from "../../support/certificates.ts";
import { eventually } from "../../support/checks.ts";
import { Deadline } from "../../support/durations.ts";
import {
  closePage,
  launch,
  noChromium,
  openPage,
  shoot,
} from "../../support/processes/chromium.ts";
import {
  anyPort,
  missing,
  notBuilt,
  run,
  RunningProcess,
  runTool,
  type ServerOptions,
  ServerProcess,
} from "../../support/processes/program.ts";
import { repository } from "../../support/repository.ts";
import { freePort, TemporaryDirectory } from "../../support/resources.ts";

// @inputs docs/operations/security.md

const manual = readFileSync(join(repository, "docs/operations/security.md"), "utf8");
const recipe = manual.slice(manual.indexOf("## Behind a proxy"));
const blockOf = (language: string): string =>
  new RegExp(`\`\`\`${language}\n([^]*?)\`\`\``).exec(recipe)?.[1] ?? "";
const map = /`(map \$http_upgrade [^`]*)`/.exec(recipe)?.[1] ?? "";
const host = "truba.example";
const origin = `https://${host}`;
const events = "/v1/documents/default/events";

/** Starts a node, and nginx with this `location` before it. */
async function proxied(options: ServerOptions, location = blockOf("nginx")) {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(new TemporaryDirectory());
  const certificates = stack.use(new Certificates());
  const { certificateFile, keyFile } = certificates.naming(`DNS:${host}`);
  const node = stack.use(await ServerProcess.start({ http: anyPort, ...options }));
  const port = await freePort();
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((name) => `${name}_temp_path ${path}/${name};`)
    .join(" ");
  const file = join(path, "nginx.conf");
  writeFileSync(
    file,
    `pid ${path}/pid; error_log stderr; events {}
    http { access_log off; gzip on; ${temporary} ${map}
      server { listen 127.0.0.1:${port} ssl; ssl_certificate ${certificateFile};
        ssl_certificate_key ${keyFile}; ${location.replace("http://127.0.0.1:8080", node.url)} } }`,
  );
  const nginx = stack.use(
    new RunningProcess(["nginx", "-c", file, "-g", "daemon off; master_process off;"]),
  );
  const { authority } = certificates;
  const reach = ["--cacert", authority.certificateFile, "--connect-to", `::127.0.0.1:${port}`];
  const curl = async (rest: string, ...args: string[]): Promise<string> =>
    (await runTool("curl", ["-s", "--noproxy", "*", ...reach, ...args, origin + rest])).stdout;
  await eventually(
    async () => (await curl("/health/live")) !== "",
    () => nginx.stderr,
  );
  const tls = { ca: authority.certificate, servername: host };
  const owned = stack.move();
  return { port, curl, tls, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

const skip = notBuilt || missing("nginx", "curl", "openssl");

suite("behind nginx, with the manual's token", { skip }, () => {
  let site: Awaited<ReturnType<typeof proxied>>;
  let secret = "";
  const headers = () => ({ host, authorization: `Bearer ${secret}` });
  before(async () => {
    const { stdout } = await run(blockOf("sh").trim().split(" ").slice(2));
    secret = /truba_[\w-]{43}/.exec(stdout)?.[0] ?? "";
    const sha256 = /sha256: (\S+)/.exec(stdout)?.[1] ?? "";
    site = await proxied({ settings: blockOf("yaml").replace("…", sha256) });
  });
  after(() => site[Symbol.asyncDispose]());

  test("a visitor without the token gets NOAUTH", async () => {
    for (const path of ["/v1/status", "/v1/backup"]) assert.match(await site.curl(path), /NOAUTH/);
  });

  test("nginx forwards server-sent events without buffering them", async () => {
    const stop = new AbortController();
    const options = { ...site.tls, headers: headers(), signal: stop.signal };
    // A buffering proxy would hold back the first event forever, since no more data follows.
    using _ = new Deadline(30_000, () => stop.abort(new Error("no event arrived for 30 s")));
    const request = get(`https://127.0.0.1:${site.port}${events}`, options);
    const [response] = await once(request, "response");
    assert.equal(response.statusCode, 200);
    assert.match(String(await once(response, "data")), /^event: snapshot/);
    response.destroy();
  });

  test("nginx forwards WebSocket connections", async () => {
    const options = { ...site.tls, headers: headers() };
    const socket = new WebSocket(`wss://127.0.0.1:${site.port}${events}`, options);
    assert.match(String(await once(socket, "message")), /"kind":"snapshot"/);
    socket.close();
    await once(socket, "close");
  });

  test("a page at the proxy's origin may push a task", async () => {
    const given = Object.entries({ ...headers(), origin, "content-type": "text/plain" });
    const args = given.flatMap((header) => ["-H", header.join(": ")]);
    const answer = await site.curl("/v1/queues/default/tasks", "--data", "hello", ...args);
    assert.match(answer, /"duplicate":false/);
  });

  test("the console asks for the token, and then works", { skip: noChromium }, async () => {
    await using browser = await launch(`--host-resolver-rules=MAP * 127.0.0.1:${site.port}`);
    const page = await openPage(browser, `${origin}/#/queues/default`, { ignoreHTTPSErrors: true });
    await page.getByLabel("Token").fill(secret);
    await page.keyboard.press("Enter");
    await page.getByRole("button", { name: "Pause" }).click();
    await page.getByRole("button", { name: "Resume" }).waitFor();
    await shoot(page, "behind-nginx");
    await closePage(page);
  });
});

suite("behind nginx, without a token", { skip }, () => {
  const settings = blockOf("yaml").replace(/tokens:[^]*/, "");
  const remedy = /no tokens.*truba token.*--insecure.*BADORIGIN/;

  test("the manual's recipe is refused with the remedy, whatever host the visitor names", async () => {
    await using site = await proxied({ settings });
    for (const path of ["/", "/v1/backup"])
      for (const name of [host, "localhost"])
        assert.match(await site.curl(path, "-H", `Host: ${name}`), remedy);
    const options = { ...site.tls, headers: { host: "localhost" } };
    const socket = new WebSocket(`wss://127.0.0.1:${site.port}/ws`, options);
    await assert.rejects(once(socket, "open"), /403/);
  });

  test("a bare proxy_pass is recognized by HTTP/1.0", async () => {
    // Newer versions of nginx have another default.
    const location = "location / { proxy_pass http://127.0.0.1:8080; proxy_http_version 1.0; }";
    await using site = await proxied({}, location);
    assert.match(await site.curl("/v1/backup"), remedy);
  });

  test("--insecure serves the recipe's visitors", async () => {
    await using site = await proxied({ settings, flags: ["--insecure"] });
    assert.match(await site.curl("/v1/queues"), /^{"queues":/);
  });
});
