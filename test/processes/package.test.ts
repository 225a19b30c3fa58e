/** The packed package installs, has types for every resolution, and runs in a browser. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, join, normalize } from "node:path";
import { after, before, suite, test } from "node:test";
import { fileURLToPath } from "node:url";
import { publint } from "publint";
import { typedUsage } from "../client/workflows/typed-usage.ts";
import { closePage, launch, noChromium, openPage } from "./fixtures/chromium.ts";
import { graphOf } from "./fixtures/module-graph.ts";
import {
  install,
  ofRepository,
  pack,
  type Packed,
  packageRoot,
  runNode,
} from "./fixtures/packed.ts";
import { notBuilt, TemporaryDirectory, anyPort, ServerProcess } from "./fixtures/program.ts";

/** With the packages that it stands on, which nobody has to install beside it. */
const tarballMaxBytes = 1_500_000;

/** Uses values and types of the door, as a user under the strictest settings would. */
const usage = `
import { connect, open, queue, records, session, TrubaError, VirtualClock } from "truba";
import type { ErrorCode, Queue, Session, Task } from "truba";

const emails = queue("{shop}emails", { priorities: "any", lease: "1m", deadLetter: true });
const checkout = session("checkout", { silence: "15s" });
const clock = new VirtualClock();
const db = await open({ memory: true, clock, sessions: [checkout] });
const typed: Queue<Uint8Array | string, Uint8Array> = db.queue(emails);
await typed.create();
await typed.push("hello", { priority: 3n, delay: "1h" });
await clock.advance(3_600_000);
const task: Task<Uint8Array> | undefined = await typed.pop();
if (task === undefined) throw new Error("no task");
const owned: Session<Uint8Array | string, Uint8Array> = await db.sessions(checkout).new("first", { tag: "shop" });
const key = "{shop}" + crypto.randomUUID();
const done = await db.atomic((group) => {
  group.ack(task);
  group.session(owned).delete();
  return group.records(records()).set(key, "written");
});
const version: number = done.value.version;
// @ts-expect-error a number is no task
await typed.push(1).catch(() => {});
const code: ErrorCode = await db.queue("missing").push("x").then(
  () => { throw new Error("there is such a queue"); },
  (error: unknown) => { if (error instanceof TrubaError) return error.code; throw error; },
);
await db.close();
console.log(code, version > 0, Buffer.from(task.value).toString(), typeof connect);
`;

const browserUsage = `
import { connect, queue, TrubaError, type Task, type HttpConnectOptions } from "truba/browser";
import { connect as same } from "truba";
const options: HttpConnectOptions = { token: "secret", timeout: "5s" };
export async function next(): Promise<Task<Uint8Array> | undefined> {
  const db = await connect(new URL("https://node.example"), options);
  try { return await db.queue(queue("q")).pop(); }
  catch (error) { if (error instanceof TrubaError && error.retryable) return undefined; throw error; }
  finally { await db.close(); }
}
same satisfies typeof connect;
`;

const page = `<!doctype html><meta charset="utf-8"><title>truba</title><script type="module">
import { connect, queue, records, TrubaError } from "/truba/browser.js";
const bytes = new TextDecoder();
globalThis.outcome = (async () => {
  const db = await connect(new URL(location.href).searchParams.get("node"));
  const orders = db.queue(queue("{shop}orders", { priorities: "any" }));
  await orders.create();
  await Promise.all([3, 1, 2].map((priority) => orders.push("order " + priority, { priority })));
  const seen = [];
  for await (const task of orders.consume({ prefetch: 2 })) {
    seen.push(bytes.decode(task.value));
    await task.ack();
    if (seen.length === 3) break;
  }
  const key = "{shop}" + crypto.randomUUID();
  await db.atomic((group) => {
    group.queue("{shop}orders").push("last", { priority: 9007199254740993n });
    group.records(records()).set(key, "written");
  });
  const record = await db.records().get(key);
  const last = await orders.pop({ wait: "5s" });
  const refused = await db.queue("missing").push("x").catch((error) => error instanceof TrubaError && error.code);
  await last.ack();
  await db.close();
  return { seen, record: bytes.decode(record.value), priority: String(last.priority), refused };
})();
</script>`;

const bundlePage = `<!doctype html><meta charset="utf-8"><title>truba</title><script type="module">
import { connect } from "/truba/truba.browser.js";
globalThis.outcome = (async () => {
  const node = new URL(location.href).searchParams.get("node");
  const [db, other] = [await connect(node), await connect(node)];
  const doc = db.document("default");
  await doc.patch([{ op: "add", path: "/a", value: 1 }]);
  const refused = await doc.patch([{ op: "remove", path: "/b" }]).catch(({ code, cause }) => [code, cause.path]);
  const seen = [];
  for await (const { kind, value, verdicts } of doc.subscribe()) {
    seen.push([kind, JSON.stringify(value), verdicts.length]);
    if (seen.length === 1) await other.document("default").patch([{ op: "add", path: "/b", value: ["é"] }]);
    else if (seen.length === 2) await doc.put({ c: null }, { until: "final" });
    else break;
  }
  const { value, hash, transactions } = await other.document("default").get();
  await db.close();
  await other.close();
  return { seen, refused, value, hash: hash.length, transactions };
})();
</script>`;

/** Strict TypeScript over one file, with nothing skipped. Returns the compiler's output. */
function typeCheck(folder: string, text: string, settings: Readonly<Record<string, unknown>>) {
  writeFileSync(join(folder, "usage.ts"), text);
  const compilerOptions = {
    target: "es2023",
    lib: ["es2023", "esnext.disposable"],
    typeRoots: [ofRepository("@types")],
    types: ["node"],
    strict: true,
    exactOptionalPropertyTypes: true,
    noUncheckedIndexedAccess: true,
    verbatimModuleSyntax: true,
    skipLibCheck: false,
    noEmit: true,
    ...settings,
  };
  writeFileSync(
    join(folder, "tsconfig.json"),
    JSON.stringify({ compilerOptions, files: ["usage.ts"] }),
  );
  return runNode(folder, ofRepository("typescript", "bin", "tsc"), "-p", ".");
}

/** Serves the page from another origin than the node's, and gives its `outcome`. */
async function outcomeIn(html: string): Promise<unknown> {
  const dist = join(packageRoot, "dist");
  const server = createServer((request, response) => {
    const path = new URL(request.url ?? "/", "http://page").pathname;
    const file = normalize(join(dist, path.replace("/truba/", "")));
    if (path === "/") response.setHeader("content-type", "text/html").end(html);
    else if (path.startsWith("/truba/") && file.startsWith(dist) && existsSync(file))
      response.setHeader("content-type", "text/javascript").end(readFileSync(file));
    else response.writeHead(404).end();
  });
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await using node = await ServerProcess.start({
    http: anyPort,
    flags: ["--http-origins", origin],
  });
  await using browser = await launch();
  try {
    const opened = await openPage(browser, `${origin}/?node=${encodeURIComponent(node.url)}`);
    await opened.waitForFunction("globalThis.outcome !== undefined", { timeout: 15_000 });
    const outcome: unknown = await opened.evaluate("globalThis.outcome");
    await closePage(opened);
    return outcome;
  } finally {
    server.close();
    server.closeAllConnections();
  }
}

suite("the package", { skip: notBuilt }, () => {
  const place = notBuilt === false ? new TemporaryDirectory() : undefined;
  const folder = join(place?.path ?? "", "project");
  let packed: Packed;
  let failed: string | undefined;
  before(() => {
    packed = pack(place?.path ?? "");
    failed = install(packed.tarball, folder).failed;
  });
  after(() => place?.[Symbol.dispose]());

  test("holds what runs, its types and its documents, and nothing else; it is small", (t) => {
    const wanted =
      /^(package\.json|README\.md|LICENSE|docs\/(?:\w+\/)?[\w-]+\.md|dist\/console\/\w+\.(?:html|css|svg)|dist\/.+\.js|dist\/.+\.d\.ts|dist\/licences\.md)$/;
    const paths = packed.files.map(({ path }) => path);
    assert.deepEqual(
      paths.filter((path) => !wanted.test(path) || /tsconfig|\.test\./.test(path)),
      [],
    );
    for (const path of [
      "dist/index.js",
      "dist/index.d.ts",
      "dist/browser.js",
      "dist/truba.browser.js",
      "dist/licences.md",
      "dist/console/index.html",
    ])
      assert.ok(paths.includes(path), `${path} is missing`);
    const text = `${packed.size} bytes packed, ${packed.unpackedSize} unpacked, ${paths.length} files`;
    t.diagnostic(text);
    assert.ok(packed.size < tarballMaxBytes, `${text}; it may have ${tarballMaxBytes}`);
  });

  test("publint has nothing to say", async () => {
    const bytes = readFileSync(packed.tarball);
    const tarball = bytes.buffer.slice(bytes.byteOffset, bytes.byteOffset + bytes.byteLength);
    const { messages } = await publint({ pack: { tarball }, strict: true });
    assert.deepEqual(messages, []);
  });

  test("attw: types resolve as ECMAScript modules do", () => {
    const manifest = fileURLToPath(import.meta.resolve("@arethetypeswrong/cli/package.json"));
    const attw = join(dirname(manifest), "dist", "index.js");
    const { code, output } = runNode(packageRoot, attw, packed.tarball, "--profile", "esm-only");
    assert.equal(code, 0, output);
  });

  /** Installed without the network: the package needs no other one. */
  const installed = (title: string, run: () => void | Promise<void>): void =>
    void test(title, async () => {
      assert.equal(failed, undefined, failed);
      await run();
    });

  suite("in an empty project", () => {
    installed("is used from ECMAScript modules, with strict types, by `nodenext`", () => {
      const checked = typeCheck(folder, usage, { module: "nodenext" });
      assert.equal(checked.code, 0, checked.output);
      const ran = runNode(
        folder,
        "--import",
        `file://${ofRepository("tsx/dist/esm/index.mjs")}`,
        "usage.ts",
      );
      assert.equal(ran.output, "NOQUEUE true hello function\n");
    });

    installed("has the same types by `bundler`", () => {
      const settings = { module: "preserve", moduleResolution: "bundler" };
      const checked = typeCheck(folder, usage, settings);
      assert.equal(checked.code, 0, checked.output);
    });

    installed("infers the types of workflows", () => {
      const paths = { zod: [ofRepository("zod", "index.d.ts")] };
      const checked = typeCheck(folder, typedUsage, { module: "nodenext", paths });
      assert.equal(checked.code, 0, checked.output);
    });

    installed("a wrong use is an error of types", () => {
      const wrong = usage.replace("// @ts-expect-error a number is no task", "");
      const { code, output } = typeCheck(folder, wrong, { module: "nodenext" });
      assert.equal(code, 1);
      assert.match(output, /usage\.ts\(\d+,\d+\): error TS2345: .*'number'/);
    });

    installed("in browsers it is the door for browsers, whose types need no Node", () => {
      const checked = typeCheck(folder, browserUsage, {
        module: "preserve",
        moduleResolution: "bundler",
        customConditions: ["browser"],
        lib: ["es2023", "dom", "dom.iterable", "esnext.disposable"],
        types: [],
      });
      assert.equal(checked.code, 0, checked.output);
    });

    installed("is used from CommonJS by `require`", () => {
      const text = `const { open } = require("truba");
        open({ memory: true }).then(async (db) => {
          console.log((await db.queue("default").push("x")).task);
          await db.close();
        });`;
      const { output } = runNode(folder, "--no-warnings", "--input-type=commonjs", "--eval", text);
      assert.equal(output, "1\n");
    });

    installed("an error is a TrubaError of both doors, as each is a file of its own", () => {
      const text = `import { connect, TrubaError } from "truba";
        import { TrubaError as OfBrowsers } from "truba/browser";
        const error = await connect("no address at all").catch((error) => error);
        class Special extends TrubaError {}
        console.log(error instanceof TrubaError, error instanceof OfBrowsers);
        console.log(error instanceof Special, new Error("x") instanceof OfBrowsers, null instanceof TrubaError);`;
      const { output } = runNode(folder, "--input-type=module", "--eval", text);
      assert.equal(output, "true true\nfalse false false\n");
    });

    installed("brings the program `truba`", () => {
      const version = (
        JSON.parse(readFileSync(join(packageRoot, "package.json"), "utf8")) as { version: string }
      ).version;
      const program = join(folder, "node_modules", ".bin", "truba");
      assert.equal(runNode(folder, program, "--version").output, `${version}\n`);
    });

    installed("listens: the library's database behind the servers of the command line", () => {
      const text = `
        import { connect, open } from "truba";
        const db = await open({ memory: true });
        const { url, clientAddress } = await db.listen({ port: 0, clientPort: 0 });
        const { status } = await fetch(url + "/v1/queues/missing/pop", { method: "POST" });
        const far = await connect(clientAddress);
        await far.queue("default").push("heard");
        await far.close();
        console.log(status, Buffer.from((await db.queue("default").pop()).value).toString());
        await db.close();`;
      assert.equal(runNode(folder, "--input-type=module", "--eval", text).output, "404 heard\n");
    });

    installed("can be told by its package.json", () => {
      const text = `console.log((await import("truba/package.json", { with: { type: "json" } })).default.name)`;
      const { output } = runNode(folder, "--no-warnings", "--input-type=module", "--eval", text);
      assert.equal(output, "truba\n");
    });
  });

  test("each door is one file, which loads only Node's modules, and on demand pg and the servers", (t) => {
    const sizes = { "index.js": 1_500_000, "browser.js": 250_000, "truba.browser.js": 120_000 };
    for (const [door, maxBytes] of Object.entries(sizes)) {
      const { files, others } = graphOf(join(packageRoot, "dist", door));
      const foreign = others.filter(
        (one) =>
          door !== "index.js" ||
          !/: (node:[\w/]+|import\("(pg|\.\/cli\/embedded-ports\.js)"\))$/.test(one),
      );
      assert.deepEqual([files.size, foreign], [1, []], door);
      const bytes = readFileSync([...files][0] ?? "").length;
      t.diagnostic(`${door}: ${bytes} bytes`);
      assert.ok(bytes < maxBytes, `${door}: ${bytes} bytes`);
    }
  });

  test("the file for browsers has every limit that it reads", () => {
    const code = readFileSync(join(packageRoot, "dist", "browser.js"), "utf8");
    const table = /^var limits = .*/m.exec(code)?.[0] ?? "";
    const read = [...code.matchAll(/(?<![/\w])limits\.(\w+)/g)].map(([, name]) => name);
    assert.ok(read.length > 20, `${read.length} limits are read`);
    assert.deepEqual(
      read.filter((name) => !table.includes(` ${name}: `)),
      [],
    );
  });

  test("the licences of all packages in it come with it", () => {
    const listed = readFileSync(join(packageRoot, "dist", "licences.md"), "utf8");
    const inside = new Set<string>();
    for (const { path } of packed.files.filter((file) => file.path.endsWith(".js")))
      for (const [, name = ""] of readFileSync(join(packageRoot, path), "utf8").matchAll(
        /^\/\/ node_modules\/(?:.*\/node_modules\/)?((?:@[^/\n]+\/)?[^/\n]+)/gm,
      ))
        inside.add(name);
    assert.ok(inside.has("fastify") && inside.has("ws"), [...inside].join(" "));
    assert.deepEqual(
      [...inside].filter((name) => !listed.includes(`\n## ${name} `)),
      [],
    );
  });

  test("a page loads it as it is, pushes, consumes and groups", { skip: noChromium }, async () => {
    assert.deepEqual(await outcomeIn(page), {
      seen: ["order 1", "order 2", "order 3"],
      record: "written",
      priority: "9007199254740993",
      refused: "NOQUEUE",
    });
  });

  test(
    "a page with the bundled file patches a document and follows it",
    { skip: noChromium },
    async () => {
      assert.deepEqual(await outcomeIn(bundlePage), {
        seen: [
          ["snapshot", '{"a":1}', 0],
          ["change", '{"a":1,"b":["é"]}', 1],
          ["change", '{"c":null}', 1],
        ],
        refused: ["PATCHFAILED", "/b"],
        value: { c: null },
        hash: 64,
        transactions: 3,
      });
    },
  );
});
