/** The console as a whole: empty views, tokens, keyboard use, lost nodes and the cluster view. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import type { Browser } from "playwright-core";
import { connect, open, workflow } from "../../../src/index.ts";
import { matchesPath } from "../../../src/server/http/route.ts";
import { eventually } from "../../support/checks.ts";
import { checkPage, launch, noChromium, overflowOf } from "../../support/processes/chromium.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { ConsolePage } from "../../support/processes/console.ts";
import { ServerProcess, anyPort, notBuilt, run } from "../../support/processes/program.ts";
import { tokenOf, tokensYaml } from "../../support/processes/tokens.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

// These scripts run in the page.
const focused = `document.activeElement.getAttribute("aria-label") ?? document.activeElement.textContent`;
const inlineScript = `try {
  const script = document.createElement("script");
  script.textContent = "globalThis.ran = true";
  document.body.append(script);
} catch {}`;

suite("the console", { skip: notBuilt || noChromium }, () => {
  let browser: Browser;
  before(async () => {
    browser = await launch();
  });
  after(() => browser.close());

  test("each empty view of an embedded database says what to do next", async () => {
    await using db = await open({ memory: true });
    const { url } = await db.listen({ port: 0 });
    await using ui = await ConsolePage.open(browser, url);
    for (const [section, text] of [
      ["Queues", "truba queue create"],
      ["Workflows", "One appears when its worker starts"],
      ["Sessions", "There are no sessions"],
      ["Schedules", "truba schedule create"],
      ["Records", "truba record set"],
      ["Cluster", "No replica is moving"],
      ["Overview", "Nothing needs attention"],
    ] as const) {
      await ui.page.getByLabel("Sections").getByRole("link", { name: section }).click();
      await ui.sees(text);
      assert.equal(await ui.page.title(), `${section} · Truba`);
      await checkPage(ui.page, `empty-${section.toLowerCase()}`);
    }
    for (const [fragment, text] of [
      ["nowhere", "no such page"],
      ["queues/100%", "no such queue"],
      ["queues/gone/seven", "no such task"],
      ["workflows/gone", "no such workflow"],
      ["workflows/gone/run", "no run with this id"],
      ["schedules/queue/gone/nightly", "no such schedule"],
      ["records/gone", "no record with this key"],
    ] as const) {
      await ui.visit(fragment);
      await ui.sees(text);
    }
    await ui.link("HTTP interface").click();
    await ui.page.locator("#post_queues_queue_pop summary").click();
    await ui.sees("leaseEndsAtMs");
    await ui.page.setViewportSize({ width: 390, height: 800 });
    assert.equal(await overflowOf(ui.page), 0);
  });

  test("the console calls only documented routes of its own origin, and blocks inline scripts", async () => {
    await using server = await ServerProcess.start({ http: anyPort });
    await using context = await browser.newContext();
    const page = await context.newPage();
    const urls: URL[] = [];
    page.on("request", (request) => urls.push(new URL(request.url())));
    await page.goto(server.url);
    await page.getByText("Nothing needs attention").waitFor();
    for (const link of await page.getByLabel("Sections").getByRole("link").all()) {
      await link.click();
      await page.locator("main[aria-busy=false]").waitFor();
    }
    await page.evaluate(inlineScript);
    assert.equal(await page.evaluate("'ran' in globalThis"), false);
    const { paths } = (await (await fetch(`${server.url}/openapi.json`)).json()) as {
      paths: object;
    };
    const known = [...Object.keys(paths), "/page.js", "/page.css", "/icon.svg"];
    const others = urls.filter(
      ({ origin, pathname }) =>
        origin !== server.url || !known.some((each) => matchesPath(each, pathname)),
    );
    assert.deepEqual(others, []);
  });

  test("signs in by keyboard, and shows only the actions that the token's role allows", async () => {
    const settings = tokensYaml(
      ...["read", "write", "admin"].map((role) => tokenOf(role, `${role}-secret`)),
    );
    await using server = await ServerProcess.start({ http: anyPort, settings });
    await using db = await connect(server.address, { token: "admin-secret" });
    await db.queue("default").push("doomed");
    await (await db.queue("default").pop())?.nack({ dead: true });
    const task = await db.queue("default").push("hello");
    await db.queue("default").schedules.create("nightly", "x", { cron: "0 3 * * *" });
    await db.records().set("key", "value");
    await db.workflows(workflow("order")).start(undefined, { id: "one" });
    await db.sessions("cart").create();
    const session = await db.sessions("cart").start("x", { after: "1h" });
    await using ui = await ConsolePage.open(browser, `${server.url}/#/queues/default`);
    const { keyboard } = ui.page;
    const signIn = async (token: string): Promise<void> => {
      await ui.page.locator("#token:focus").waitFor();
      await keyboard.type(`${token}\n`);
    };
    await signIn("wrong");
    await ui.sees("does not know this token");
    await checkPage(ui.page, "sign-in");
    await signIn("read-secret");
    await ui.seesRows("Tasks", [task.task]);

    const actions = ui.page
      .locator("main")
      .getByRole("button", { name: /^(?!Copy|Find)/ })
      .or(ui.page.getByRole("checkbox"));
    const views = [
      "queues",
      "queues/default",
      `queues/default/${task.task}`,
      "queues/default?state=settings",
      "queues/default?match=doomed",
      "workflows/order",
      "workflows/order/one",
      `sessions/${encodeURIComponent(session)}`,
      "schedules",
      "schedules/queue/default/nightly",
      "records",
      "records/key",
      "cluster",
    ];
    for (const [token, withActions] of [
      ["write-secret", []],
      ["admin-secret", views.slice(0, -1)],
      ["wrong", views],
    ] as const) {
      const found = [];
      for (const view of views) {
        await ui.switchTo(view);
        if ((await actions.count()) > 0) found.push(view);
      }
      assert.deepEqual(found, withActions, `before ${token}`);
      await ui.page.getByRole("button", { name: "Sign out" }).click();
      await signIn(token);
      await ui.loaded();
    }
  });

  test("the overview links to the reason why a handler is paused", async () => {
    await using handler = createServer((_, answer) =>
      answer.writeHead(429, { "retry-after": "60" }).end(),
    );
    await once(handler.listen(0, "127.0.0.1"), "listening");
    const { port } = handler.address() as AddressInfo;
    const settings = `queues:\n  default:\n    handler: http://127.0.0.1:${port}/\n`;
    await using server = await ServerProcess.start({ http: anyPort, settings });
    await fetch(`${server.url}/v1/queues/default/tasks`, { method: "POST", body: "x" });
    await using ui = await ConsolePage.open(browser, server.url);
    await ui.link(/^The handler of default is slowed or paused: .*429/).click();
    await ui.sees(/The handler is slowed or paused: .*429/);
  });

  test("the console can be operated by keyboard alone", async () => {
    await using server = await ServerProcess.start({ http: anyPort });
    await fetch(`${server.url}/v1/queues/emails`, { method: "PUT" });
    await using ui = await ConsolePage.open(browser, server.url);
    await ui.loaded();
    const { keyboard } = ui.page;
    const press = async (name: string): Promise<void> => {
      await ui.page.getByText(name, { exact: true }).last().waitFor();
      for (let tabs = 0; (await ui.page.evaluate(focused)) !== name; tabs++) {
        assert.ok(tabs < 40, `Tab does not reach ${name}`);
        await keyboard.press("Tab");
      }
      await keyboard.press("Enter");
    };
    for (const name of ["Queues", "emails", "Push a task"]) await press(name);
    await ui.page.locator("textarea:focus").waitFor();
    await keyboard.type("typed");
    await press("Push");
    await ui.sees("typed");
    await press("Purge");
    await ui.page.getByRole("dialog").waitFor();
    // Enter must not confirm a destructive action by accident.
    assert.equal(await ui.page.evaluate(focused), "Close");
    await keyboard.press("Escape");
    assert.equal(await ui.page.evaluate(focused), "Purge");
    await ui.sees("typed");
  });

  test("shows the replicas of three nodes, downloads a backup, and reports killed nodes", async () => {
    await using cluster = await ProcessCluster.start();
    await using ui = await ConsolePage.open(browser, `${cluster.node(0).url}/#/cluster`);
    const map = ui.page.getByRole("table", { name: "Replicas by node" });
    await ui.sees("3 of 3 up");
    await eventually(async () => (await map.getByText("healthy").count()) === 4);
    assert.equal(await map.getByText("leader", { exact: true }).count(), 4);
    assert.equal(await map.getByText("voter").count(), 8);

    using directory = new TemporaryDirectory();
    const file = join(directory.path, "downloaded.backup");
    const download = ui.page.waitForEvent("download");
    await ui.button("Download a backup").click();
    await (await download).saveAs(file);
    assert.equal((await run(["backup", "verify", file])).code, 0);

    await cluster.node(2).kill();
    await ui.sees("2 of 3 up");
    await eventually(async () => (await map.getByText("under-replicated").count()) === 4);
    assert.equal(await map.getByText("down", { exact: true }).count(), 4);
    await checkPage(ui.page, "cluster");
    await ui.link("Overview").click();
    await ui.link("The node n3 is down").click();
    await cluster.node(2).start();
    await ui.sees("3 of 3 up");

    await cluster.node(0).kill();
    await ui.sees("The node is not responding. Check that it is running.");
    await checkPage(ui.page, "disconnected");
    await ui.button("Download a backup").click();
    await ui.reports("The node did not respond");
    assert.equal(
      await ui.link("Open on n2").getAttribute("href"),
      `${cluster.node(1).url}/#/cluster`,
    );
    await cluster.node(0).start();
    await ui.page.getByText("serving", { exact: true }).waitFor();
  });
});
