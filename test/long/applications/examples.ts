/** Installs, builds and drives the applications of examples/. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { recordedOwner } from "../../../src/base/ownership/owner-files.ts";
import { closePage, launch, openPage, shoot } from "../../support/processes/chromium.ts";
import { freePort } from "../../support/resources.ts";
import { bullMqOverride, nestOverride } from "./bullmq-override.ts";
import { nestBullMq } from "./nest-bullmq.ts";
import { installedExample, Project, responds } from "./project.ts";

const stopSignals = ["SIGTERM", "SIGINT", "SIGUSR2"] as const;

async function serve(project: Project, text: string) {
  const PORT = String(await freePort());
  const url = `http://127.0.0.1:${PORT}`;
  const server = project.start(text, { PORT, ADMIN_PASSWORD: "secret" });
  await server.reaches(() => responds(url));
  return Object.assign(server, { url });
}

async function signUp(url: string, email: string): Promise<number> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(`${url}/signups`, {
    method: "POST",
    headers,
    body: JSON.stringify({ email }),
  });
  const text = await response.text();
  assert.equal(response.status, 202, text);
  return JSON.parse(text).task;
}

async function resultOf(url: string, email: string): Promise<string> {
  const response = await fetch(`${url}/signups?task=${await signUp(url, email)}`);
  return JSON.parse(await response.text()).result;
}

async function express(tarball: string): Promise<string> {
  using project = await installedExample("express", tarball);
  await using worker = project.start("exec node worker.js");
  await worker.reaches(() => existsSync(join(project.path, "data", "truba.sock")));
  await using web = await serve(project, "exec node web.js");
  await signUp(web.url, "nobody");
  assert.equal(await resultOf(web.url, "ann@example.com"), "sent to ann@example.com");
  assert.equal((await fetch(`${web.url}/admin/jobs/v1/status`)).status, 401);

  await using browser = await launch();
  const httpCredentials = { username: "admin", password: "secret" };
  const page = await openPage(browser, `${web.url}/admin/jobs#/queues/mails?state=dead`, {
    httpCredentials,
  });
  await page.getByText("nobody is not an address").first().waitFor();
  await shoot(page, "mounted-in-express");
  // The web process takes over, and the open page goes on.
  assert.equal(await worker.end("SIGTERM"), 0, worker.output);
  await page.getByRole("button", { name: "Pause" }).click();
  await page.getByRole("button", { name: "Resume" }).waitFor();
  await page.getByRole("link", { name: "Documents" }).click();
  await page.getByRole("link", { name: "default" }).click();
  await project.run(`npx truba doc put default '{"seen":"in the browser"}' --data data`);
  await page.getByText("in the browser").first().waitFor();
  assert.equal(await web.end("SIGTERM"), 0, web.output);
  await closePage(page);
  await project.run("npx truba queue resume mails --data data");
  for (const signal of stopSignals) await stopExpress(project, signal);
  return "a worker process, a takeover, the console behind a login, and each stop signal";
}

/** Both processes end cleanly, the web process also after a repeated signal. */
async function stopExpress(project: Project, signal: NodeJS.Signals): Promise<void> {
  await using web = await serve(project, "exec node web.js");
  await using worker = project.start("exec node worker.js");
  assert.equal(await resultOf(web.url, "bob@example.com"), "sent to bob@example.com");
  assert.equal(await worker.end(signal), 0, worker.output);
  // The server waits for this request, whose body never arrives.
  const headers = { "content-type": "application/json", expect: "100-continue" };
  const unfinished = request(`${web.url}/signups`, { method: "POST", headers });
  await once(
    unfinished.on("error", () => {}),
    "continue",
  );
  void web.end(signal);
  await web.reaches(async () => !(await responds(web.url)));
  assert.equal(await web.end(signal), 0, web.output);
}

/** The guards of a console at /admin/jobs, and its page with a write and an event stream. */
async function checkConsole(project: Project, browser: Browser, url: string): Promise<void> {
  const authorization = `Basic ${btoa("admin:secret")}`;
  const statusOf = async (path: string, headers = {}, text?: string): Promise<number> => {
    const response = await fetch(`${url}/admin/jobs${path}`, {
      headers: { authorization, "content-type": "application/json", ...headers },
      ...(text && { method: "POST", body: JSON.stringify({ queue: "default", text }) }),
    });
    await response.arrayBuffer();
    return response.status;
  };
  for (const path of ["", "/", "/page.js", "/api", "/v1/status"])
    assert.deepEqual(
      [await statusOf(path, { authorization: "" }), await statusOf(path)],
      [401, 200],
      path,
    );
  assert.equal(await statusOf("/v1/queue.push", { authorization: "" }, "x"), 401);
  assert.equal(await statusOf("/v1/queue.push", { origin: "https://other.example" }, "x"), 403);
  assert.equal(await statusOf("/v1/queue.push", {}, "x".repeat(9e6)), 413);
  assert.equal(await statusOf("/v1/queue.push", { origin: url }, "x"), 200);
  assert.equal(await statusOf("/v1/backup"), 403);

  const httpCredentials = { username: "admin", password: "secret" };
  const page = await openPage(browser, `${url}/admin/jobs#/queues/default`, { httpCredentials });
  await page.getByRole("button", { name: "Pause" }).click();
  await page.getByRole("button", { name: "Resume" }).click();
  await page.getByRole("button", { name: "Pause" }).waitFor();
  await page.getByRole("link", { name: "Documents" }).click();
  await page.getByRole("link", { name: "default" }).click();
  await project.run(`npx truba doc put default '{"seen":"at ${url}"}' --data data`);
  await page.getByText(`at ${url}`).first().waitFor();
  await page.getByRole("link", { name: "HTTP interface" }).click();
  await page.getByRole("link", { name: "Truba", exact: true }).click();
  await page.getByRole("link", { name: "Queues", exact: true }).first().waitFor();
  await closePage(page);
}

async function next(tarball: string): Promise<string> {
  using project = await installedExample("next", tarball);
  const problems = /warning|error|⚠/i;
  await using dev = await serve(project, "npm run dev");
  let verb = "sent";
  for (const edited of ["mailed", "posted"]) {
    assert.equal(await resultOf(dev.url, "ann"), `${verb} to ann`);
    project.write("lib/jobs.ts", project.read("lib/jobs.ts").replace(`${verb} to`, `${edited} to`));
    verb = edited;
    await dev.reaches(async () => (await resultOf(dev.url, "ann")) === `${edited} to ann`);
    const results = await Promise.all(Array.from({ length: 20 }, () => resultOf(dev.url, "bob")));
    assert.deepEqual(new Set(results), new Set([`${edited} to bob`]));
  }
  await using browser = await launch();
  await checkConsole(project, browser, dev.url);
  assert.doesNotMatch(dev.output, problems);

  // The first build runs while the directory is in use.
  for (const flags of ["", "--webpack"]) {
    assert.doesNotMatch(await project.run(`npm run build -- ${flags}`), problems);
    await dev.end("SIGKILL");
    await using built = await serve(project, "npm start");
    assert.equal(await resultOf(built.url, "cy"), "posted to cy");
    const page = await openPage(browser, built.url);
    await page.getByLabel("Email").fill("di@example.com");
    await page.getByRole("button").click();
    await page.getByText("posted to di@example.com").waitFor();
    await closePage(page);
    await checkConsole(project, browser, built.url);
    assert.doesNotMatch(built.output, problems);
    // The bundled owner answers the console of another process.
    project.write(
      "mount.mjs",
      `import { createServer } from "node:http"; import { open } from "truba";
      createServer((await open("data", { shared: "client" })).console({ role: "read" })).listen(process.env.PORT, "127.0.0.1");`,
    );
    await using mount = await serve(project, "node mount.mjs");
    for (const path of ["page.js", "v1/status", "metrics"])
      assert.equal((await fetch(`${mount.url}/${path}`)).status, 200, path);
  }
  return "development with two hot reloads, and builds by Turbopack and webpack, each with the console";
}

async function nest(tarball: string): Promise<string> {
  using project = await installedExample("nest", tarball);
  assert.match(await project.run("npm test"), /1 passed/);
  await project.run("npm run build");
  const owner = () => recordedOwner(join(project.path, "data"));
  for (const signal of stopSignals) {
    await using app = await serve(project, "exec node dist/main.js");
    assert.equal(await resultOf(app.url, "ann"), "sent to ann");
    assert.ok(owner());
    await app.end(signal);
    assert.equal(owner(), undefined, "the database was not closed");
  }
  return "its Jest test, a request and each stop signal";
}

/** The guide's frameworks that have no example of their own. */
async function mounts(tarball: string): Promise<string> {
  using project = new Project();
  await project.install(
    `${tarball} koa@3 koa-mount@4 @koa/bodyparser@6 hono@5 @hono/node-server@2`,
  );
  const koa = `import Koa from "koa"; import mount from "koa-mount";
    import { bodyParser } from "@koa/bodyparser";
    const app = new Koa().use((context, next) => {
      if (context.get("authorization") === "Basic " + btoa("admin:secret")) return next();
      context.set("www-authenticate", "Basic");
      context.status = 401;
    });`;
  const programs = [
    `${koa} app.use(jobs).listen(port, hostname);`,
    `${koa} app.use(bodyParser({ jsonLimit: "10mb" }));
    app.use(mount("/admin/jobs", db.console({ role: "write" }))).listen(port, hostname);`,
    `import { Hono } from "hono"; import { basicAuth } from "hono/basic-auth";
    import { serve } from "@hono/node-server";
    const login = basicAuth({ username: "admin", password: "secret" });
    const { fetch } = new Hono().all("/admin/jobs/*", login, (c) => jobs(c.req.raw));
    serve({ fetch, port, hostname });`,
  ];
  await using browser = await launch();
  for (const program of programs) {
    project.write(
      "web.mjs",
      `import { open } from "truba";
      const db = await open("data", { shared: true });
      const jobs = db.console({ role: "write", path: "/admin/jobs" });
      const [port, hostname] = [Number(process.env.PORT), "127.0.0.1"];
      ${program}`,
    );
    await using web = await serve(project, "exec node web.mjs");
    await checkConsole(project, browser, web.url);
    assert.doesNotMatch(web.output, /error/i);
  }
  return "the console in Koa, also behind koa-mount and a parser, and in Hono";
}

export const examples = {
  express,
  next,
  nest,
  "nest-bullmq": nestBullMq,
  "bullmq-override": bullMqOverride,
  "nest-override": nestOverride,
  mounts,
};
