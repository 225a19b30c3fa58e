/** Applications whose `bullmq` is the local package of examples/bullmq-override. */
import assert from "node:assert/strict";
import { cpSync, existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { closePage, launch, openPage, shoot } from "../../support/processes/chromium.ts";
import { genericCode } from "../../support/processes/package-bullmq.ts";
import { repository } from "../../support/repository.ts";
import { freePort } from "../../support/resources.ts";
import { installedExample, Project, responds, type ShellCommand } from "./project.ts";

const example = (path: string): string => join(repository, "examples", path);

export async function bullMqOverride(tarball: string): Promise<string> {
  using project = await installedExample("bullmq-override", tarball);
  await installFramework(project);
  for (const name of ["ioredis", "framework/node_modules/bullmq"])
    assert.equal(existsSync(join(project.path, "node_modules", name)), false, name);
  const PORT = String(await freePort());
  const url = `http://127.0.0.1:${PORT}`;
  const start = async (variables = {}): Promise<ShellCommand> => {
    const started = project.start("exec node app.js", { PORT, ...variables });
    await started.reaches(() => responds(url));
    return started;
  };
  const place = (order: string) => fetch(`${url}/orders/${order}`, { method: "POST" });

  await using killed = await start({ BOOKING_MS: "600000" });
  for (const order of ["1", "unknown-2", "unknown-3"]) await place(order);
  await project.run(`node -e 'require("framework").untilMailed("1")'`);
  await killed.end("SIGKILL");
  await using app = await start();
  await app.prints(/booked order 1[^]*mailed order unknown-3/);
  await useBoard(`${url}/admin/queues`, app);
  // The application does not close the database, of which it knows nothing.
  assert.equal(await app.end("SIGTERM"), 0, app.output);
  assert.deepEqual((killed.output + app.output).match(/^(mailed|booked|sent) .*/gm), [
    "mailed order 1",
    "booked order 1",
    "mailed order unknown-2",
    "mailed order unknown-3",
    "booked order unknown-3",
    "sent a reminder",
    "sent a reminder",
    "sent a reminder",
  ]);
  return "a dependency of its own, kill -9 during a job, and Bull Board";
}

/** A package that asks for another major version, which only the override can replace. */
async function installFramework(project: Project): Promise<void> {
  mkdirSync(join(project.path, "framework"));
  const manifest = { name: "framework", version: "1.0.0", dependencies: { bullmq: "^4.0.0" } };
  project.write("framework/package.json", JSON.stringify(manifest));
  project.write(
    "framework/index.js",
    `const { Queue } = require("bullmq");
    exports.untilMailed = async (order) => {
      const queue = new Queue("orders", { connection: { port: 6379 } });
      while (!(await queue.getJob("order-" + order)).data.wasMailed);
      await queue.close();
    };`,
  );
  await project.run("npm pack --silent ./framework");
  await project.install("framework-1.0.0.tgz");
}

async function useBoard(url: string, app: ShellCommand): Promise<void> {
  await using browser = await launch();
  const page = await openPage(browser, `${url}/queue/orders?status=failed`);
  const act = async (name: string) => {
    await page.getByRole("button", { name, exact: true }).first().click();
    const dialog = page.getByRole("alertdialog");
    await dialog.getByRole("button", { name: /^(Confirm|Clean all)$/ }).click();
    await dialog.waitFor({ state: "detached" });
  };
  const tab = (name: RegExp) => page.getByRole("link", { name });
  await tab(/^FAILED 2$/).waitFor();
  await page.getByText("no such account").first().waitFor();
  await shoot(page, "bull-board-failed");
  await act("Retry");
  await app.prints(/booked order unknown-3/);
  await tab(/^FAILED 1$/).waitFor();

  await tab(/^DELAYED 3$/).click();
  await act("Promote");
  await tab(/^DELAYED 2$/).waitFor();
  await shoot(page, "bull-board-delayed");
  await act("Promote all");
  await tab(/^COMPLETED 5$/).waitFor();

  // The board cleans only the jobs that have ended at least 5 s ago.
  await page.waitForTimeout(5_000);
  for (const state of ["FAILED", "COMPLETED"]) {
    await page.goto(`${url}/queue/orders?status=${state.toLowerCase()}`);
    await act("Clean all");
    await tab(new RegExp(`^${state}$`)).waitFor();
  }
  await tab(/^Schedulers \(1\)$/).click();
  await page.getByText("report").first().waitFor();
  await shoot(page, "bull-board-schedulers");
  await closePage(page);
}

/** examples/nest-bullmq without its module for Truba, and with a `@QueueEventsListener`. */
export async function nestOverride(tarball: string): Promise<string> {
  using project = new Project();
  for (const name of ["src", "tsconfig.json", "package.json"])
    cpSync(example(`nest-bullmq/${name}`), join(project.path, name), { recursive: true });
  cpSync(example("bullmq-override/truba-bullmq"), join(project.path, "truba-bullmq"), {
    recursive: true,
  });
  rmSync(join(project.path, "src/truba.module.ts"));
  const edit = (name: string, change: (text: string) => string) =>
    project.write(name, change(project.read(name)));
  for (const name of ["src/main.ts", "src/app.module.ts"])
    edit(name, (text) => text.replaceAll(/^(import.*truba\.module.*|\s*TrubaModule,)$/gm, ""));
  edit("src/app.module.ts", (text) =>
    text.replace("[MailsProcessor]", "[MailsProcessor, MailEvents]").replace(
      "@Module",
      `import { OnQueueEvent, QueueEventsHost, QueueEventsListener } from "@nestjs/bullmq";
      @QueueEventsListener("mails")
      class MailEvents extends QueueEventsHost {
        @OnQueueEvent("completed")
        onCompleted({ returnvalue }: { returnvalue: string }) { console.log("heard", returnvalue); }
      }
      @Module`,
    ),
  );
  project.write("src/generic.ts", genericCode("bullmq"));
  await project.run("npm pkg set dependencies.bullmq=file:truba-bullmq 'overrides.bullmq=$bullmq'");
  await project.install(tarball);
  await project.run("npm run build");
  await using app = project.start("exec node dist/main.js", { PORT: "web.sock" });
  await app.prints(/successfully started/);
  await project.run(
    "curl -sS --unix-socket web.sock http://localhost/signups -d email=a@b.example",
  );
  await app.prints(/heard sent to a@b.example/);
  assert.equal(await app.end("SIGTERM"), "SIGTERM", app.output);
  assert.doesNotMatch(app.output, /error|truba:/i);
  return "its types, a processor and a listener of queue events";
}
