/** examples/chat in Chromium, with the built package and real kills. */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Project } from "../../long/applications/project.ts";
import { launch, noChromium, shoot } from "../../support/processes/chromium.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { repository } from "../../support/repository.ts";
import { freePort } from "../../support/resources.ts";

// @inputs examples/chat/

test(
  "the chat shows each answer whole and once, after kills, a reload and a failing model",
  { skip: notBuilt || noChromium },
  async () => {
    using project = new Project();
    cpSync(join(repository, "examples", "chat"), project.path, {
      recursive: true,
      filter: (path) => !/chat.(node_modules|data)$/.test(path),
    });
    mkdirSync(join(project.path, "node_modules"));
    symlinkSync(repository, join(project.path, "node_modules", "truba"));
    const ports = { PORT: String(await freePort()), MODEL_PORT: String(await freePort()) };
    const start = (name: string) => project.start(`exec node ${name}.js`, ports);
    await using model = start("stand-in-model");
    await using server = start("server");
    await Promise.all([model.prints(/stand-in/), server.prints(/The chat is at/)]);
    await using worker = start("worker");
    await using browser = await launch();
    const [page, witness] = [await browser.newPage(), await browser.newPage()];
    for (const each of [page, witness]) await each.goto(`http://127.0.0.1:${ports.PORT}/#c`);
    const send = async (text: string) => {
      await page.getByLabel("Message").fill(text);
      await page.keyboard.press("Enter");
    };
    const answered = (count: number, on = page) =>
      on
        .locator(".model:not([aria-busy])")
        .nth(count - 1)
        .waitFor();

    const prompts = ["<b>héllo</b>", "a refund, and fail", "busy"] as const;
    await send(prompts[0]);
    const half = await page.locator(".model[aria-busy]", { hasText: "I am" }).elementHandle();
    await worker.end("SIGKILL");
    await using secondWorker = start("worker");
    await half?.waitForElementState("hidden");
    await page.locator(".model", { hasText: "I am" }).waitFor();
    await server.end("SIGKILL");
    await using secondServer = start("server");
    await secondServer.prints(/The chat is at/);
    await page.reload();
    await answered(1);

    await send(prompts[1]);
    await page.getByRole("button", { name: "Approve" }).waitFor();
    await shoot(page, "chat-approval");
    await page.getByRole("button", { name: "Approve" }).click();
    await send(prompts[2]);
    const [first, second, third] = await Promise.all(
      prompts.map(async (prompt) => {
        const response = await fetch(`http://127.0.0.1:${ports.MODEL_PORT}/answer`, {
          method: "POST",
          body: "PROMPT",
        });
        return (await response.text()).replace("PROMPT", prompt);
      }),
    );
    // The witness was never reloaded, so it has resumed by Last-Event-ID.
    for (const each of [page, witness]) {
      await answered(3, each);
      assert.deepEqual(await each.locator("#log p").allTextContents(), [
        prompts[0],
        first,
        prompts[1],
        "Refund this order?",
        "Approved.",
        second,
        prompts[2],
        third,
      ]);
    }
    assert.equal(secondWorker.output.match(/Refunding/g)?.length, 1);
    await shoot(page, "chat");
    await page.goto(`http://127.0.0.1:${ports.PORT}/console/#/workflows/chat/c`);
    await page.getByRole("group", { name: "Output of answer#3" }).waitFor();
    assert.match(
      (await page.locator(".errors p").allTextContents()).join(),
      /^terminated.*,the model is busy$/,
    );
  },
);
