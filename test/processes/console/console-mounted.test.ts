/** The console in Chromium below a path: mounted in Fastify, and served through a proxy. */
import assert from "node:assert/strict";
import { createServer, request } from "node:http";
import { suite, test } from "node:test";
import { fastify, type FastifyReply, type FastifyRequest } from "fastify";
import { connect } from "../../../src/index.ts";
import { listenLocally } from "../../support/resources.ts";
import { launch, noChromium, shoot } from "../../support/processes/chromium.ts";
import { ConsolePage } from "../../support/processes/console.ts";
import { apply, row } from "../../support/processes/documents-page.ts";
import { anyPort, notBuilt, ServerProcess } from "../../support/processes/program.ts";

const sections = [
  "queues",
  "workflows",
  "sessions",
  "schedules",
  "records",
  "documents",
  "cluster",
  "",
];

async function requireLogin({ headers }: FastifyRequest, reply: FastifyReply): Promise<void> {
  if (headers.cookie !== "user=ann") await reply.redirect("/login");
}

async function visitAll(ui: ConsolePage): Promise<void> {
  for (const section of [...sections, "documents/default"]) {
    await ui.switchTo(section);
    assert.deepEqual(await ui.page.getByRole("alert").allInnerTexts(), [], section);
  }
}

suite("the console below a path", { skip: notBuilt || noChromium }, () => {
  test("Fastify serves it behind a login, for a server without an HTTP port", async () => {
    await using server = await ServerProcess.start();
    await using db = await connect(server.address);
    await db.queue("default").push("hello");
    await using app = fastify({ forceCloseConnections: true });
    app.get("/login", (_, reply) => reply.header("set-cookie", "user=ann").redirect("/admin/jobs"));
    app.all(
      "/admin/jobs*",
      { onRequest: requireLogin },
      db.console({ path: "/admin/jobs", role: "write" }),
    );
    app.all("/view*", { onRequest: requireLogin }, db.console({ path: "/view", role: "read" }));
    app.all(
      "/own*",
      db.console({
        path: "/own",
        role: ({ headers }: FastifyRequest) => headers.cookie === "user=ann" && "read",
      }),
    );
    const url = await app.listen({ host: "127.0.0.1", port: 0 });
    await using browser = await launch();
    await using ui = await ConsolePage.open(browser, `${url}/admin/jobs`);

    await visitAll(ui);
    await ui.page.locator("textarea").fill('[{"op":"add","path":"/by","value":"ann"}]');
    await apply(ui.page);
    await row(ui.page, "ann").waitFor();
    await ui.switchTo("queues/default");
    await ui.button("Pause").click();
    await ui.button("Resume").waitFor();
    await shoot(ui.page, "mounted-in-fastify");

    // A link may carry a login, which the page's own requests must not inherit.
    await ui.page.goto(`${url.replace("//", "//ann:secret@")}/view/#/queues/default`);
    await ui.sees("hello");
    await ui.page.goto(`${url}/view#/queues/default`);
    await ui.sees("hello");
    assert.equal(await ui.button("Resume").count(), 0);
    await ui.page.context().clearCookies();
    await ui.sees("reload the page to sign in");

    // A visitor who loses the role is not asked for a token.
    await ui.page.reload();
    await ui.page.goto(`${url}/own/#/queues/default`);
    await ui.sees("hello");
    await ui.page.context().clearCookies();
    await ui.sees("sign in to the application");
  });

  test("no page of a server leaves the prefix that a proxy removes", async (t) => {
    await using server = await ServerProcess.start({ http: anyPort });
    const failed: string[] = [];
    const proxy = createServer((asked, response) => {
      const { url = "", method, headers } = asked;
      if (!url.startsWith("/ops/truba/")) {
        failed.push(url);
        response.writeHead(404).end();
        return;
      }
      const sent = request(
        server.url + url.slice("/ops/truba".length),
        { method, headers },
        (got) => {
          if (got.statusCode === 404) failed.push(url);
          got.pipe(response.writeHead(Number(got.statusCode), got.headers));
        },
      );
      asked.pipe(sent.on("error", () => response.destroy()));
    });
    t.after(() => proxy.close().closeAllConnections());
    const url = `http://127.0.0.1:${await listenLocally(proxy)}/ops/truba/`;
    await using browser = await launch();
    await using ui = await ConsolePage.open(browser, `${url}documents`);
    assert.equal(ui.page.url(), `${url}#/documents/default`);
    await visitAll(ui);
    for (const page of ["", "api", "test", "d/default/test"]) {
      await ui.page.goto(url + page);
      const links: string[] = await ui.page.evaluate("[...document.links].map((a) => a.href)");
      failed.push(...links.filter((link) => !link.startsWith(url)));
    }
    // This proxy passes no WebSockets.
    assert.deepEqual(
      failed.filter((each) => !/^\/ops\/.*\/ws$|^\/favicon/.test(each)),
      [],
    );
  });
});
