/** Installs, builds and drives the applications of examples/. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, existsSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { recordedOwner } from "../../../src/base/ownership/owner-files.ts";
import { closePage, launch, openPage, shoot } from "../../support/processes/chromium.ts";
import { repository } from "../../support/repository.ts";
import { freePort } from "../../support/resources.ts";
import { Project, responds } from "./project.ts";

const stopSignals = ["SIGTERM", "SIGINT", "SIGUSR2"] as const;

async function installed(name: string, tarball: string): Promise<Project> {
  const project = new Project();
  const source = join(repository, "examples", name);
  const filter = (path: string) =>
    !/^\/(node_modules|data|dist|\.next)$/.test(path.slice(source.length));
  cpSync(source, project.path, { recursive: true, filter });
  await project.install(tarball);
  return project;
}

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
  using project = await installed("express", tarball);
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

async function next(tarball: string): Promise<string> {
  using project = await installed("next", tarball);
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
  assert.doesNotMatch(dev.output, problems);

  await using browser = await launch();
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
    // The bundled owner answers the console of another process.
    project.write(
      "mount.mjs",
      `import { createServer } from "node:http"; import { open } from "truba";
      createServer((await open("data", { shared: "client" })).console()).listen(process.env.PORT, "127.0.0.1");`,
    );
    await using mount = await serve(project, "node mount.mjs");
    for (const path of ["page.js", "v1/status", "metrics"])
      assert.equal((await fetch(`${mount.url}/${path}`)).status, 200, path);
  }
  return "development with two hot reloads, and builds by Turbopack and webpack";
}

async function nest(tarball: string): Promise<string> {
  using project = await installed("nest", tarball);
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

export const examples = { express, next, nest };
