/**
 * Drives examples/nest-bullmq. For root it runs in an empty network namespace, whose counters show
 * that it never tries to connect. Requests reach it through a Unix socket.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { recordedOwner } from "../../../src/base/ownership/owner-files.ts";
import { loadLibrary } from "../../support/build.ts";
import { closePage, launch, openPage, shoot } from "../../support/processes/chromium.ts";
import { noNamespaces } from "../../support/processes/namespaces.ts";
import { installedExample, type Project, type ShellCommand } from "./project.ts";

export async function nestBullMq(tarball: string): Promise<string> {
  using project = await installedExample("nest-bullmq", tarball);
  await project.run("npm run build");
  if (noNamespaces) await runAndRestart(project, "");
  else await runIsolated(project);
  await checkConsole(project);
  // Many Nest projects still have the resolution that ignores `exports`. TypeScript 7 lacks it.
  const older = "--module commonjs --moduleResolution node";
  await project.run(`npx --yes --package typescript@5 tsc --noEmit ${older}`);
  return `a retry, a failure, SIGTERM during a job, a restart and the console; ${noNamespaces || "no connection"}`;
}

async function runIsolated(project: Project): Promise<void> {
  await using holder = project.start("exec unshare -n sh -ec 'ip link set lo up; echo $$; cat'");
  await holder.prints(/^\d+\n/);
  const pid = Number(holder.output);
  const counters = () =>
    ["snmp", "snmp6"].map((name) => readFileSync(`/proc/${pid}/net/${name}`, "utf8"));
  const before = counters();
  await runAndRestart(project, `nsenter -n -t ${pid}`);
  assert.deepEqual(counters(), before);
}

async function runAndRestart(project: Project, prefix: string): Promise<void> {
  const start = () => project.start(`exec ${prefix} node dist/main.js`, { PORT: "web.sock" });
  const ask = async (rest: string) =>
    JSON.parse(
      await project.run(`curl -sS --unix-socket web.sock http://localhost/signups${rest}`),
    );
  const signUp = async (email: string): Promise<string> => (await ask(` -d email=${email}`)).task;
  /** Returns the lines of the processor. */
  const stop = async (app: ShellCommand) => {
    assert.equal(await app.end("SIGTERM"), "SIGTERM", app.output);
    assert.equal(
      recordedOwner(join(project.path, "data")),
      undefined,
      "the database is not closed",
    );
    assert.doesNotMatch(app.output, /error|truba:/i);
    return app.output.match(/(?<=\[mails\] ).*/g) ?? [];
  };

  await using first = start();
  await first.prints(/successfully started/);
  const [failed, retried] = [await signUp("nobody"), await signUp("ann@busy.example")];
  await first.prints(/sending to ann/);
  await signUp("bob@example.com");
  await signUp("cy@example.com");
  await first.prints(/sending to bob/);
  assert.deepEqual(await stop(first), [
    "welcome failed in attempt 1: nobody is not an address",
    "welcome failed in attempt 1: the server is busy",
    "sending to ann@busy.example",
    "welcome completed in attempt 2: sent to ann@busy.example",
    "sending to bob@example.com",
    "welcome completed in attempt 1: sent to bob@example.com",
  ]);

  await using second = start();
  await second.prints(/successfully started/);
  await second.prints(/sent to cy/);
  assert.deepEqual(
    [await ask(`?task=${failed}`), await ask(`?task=${retried}`)],
    [
      { state: "failed", result: "nobody is not an address" },
      { state: "completed", result: "sent to ann@busy.example" },
    ],
  );
  assert.deepEqual(await stop(second), [
    "sending to cy@example.com",
    "welcome completed in attempt 1: sent to cy@example.com",
  ]);
}

async function checkConsole(project: Project): Promise<void> {
  const { open } = await loadLibrary();
  await using db = await open(join(project.path, "data"));
  const { url } = await db.listen({ port: 0 });
  await using browser = await launch();
  for (const [queue, state, name, data] of [
    ["mails", "done", "welcome", "bob@example.com"],
    ["mails", "dead", "welcome", "nobody is not an address"],
    ["reminders", "delayed", "first-steps", "cy@example.com"],
  ] as const) {
    const page = await openPage(browser, `${url}/#/queues/${queue}?state=${state}`);
    await page.getByRole("row").filter({ hasText: name }).filter({ hasText: data }).waitFor();
    await shoot(page, `nest-bullmq-${state}`);
    await closePage(page);
  }
}
