/** The packed package installs, has types for every resolution, and runs in a browser. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, join, normalize, posix } from "node:path";
import { after, before, suite, test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { publint } from "publint";
import { tourProgram } from "../../long/applications/tools.ts";
import { connect, type Truba, workflow } from "../../../src/index.ts";
import { typedUsage } from "../../client/workflows/typed-usage.ts";
import { closePage, launch, noChromium, openPage } from "../../support/processes/chromium.ts";
import { graphOf } from "../../support/processes/module-graph.ts";
import { oneJob, typedBullMqFiles } from "../../support/processes/package-bullmq.ts";
import { publicTypesUsage } from "../../support/processes/package-types.ts";
import {
  browserUsage,
  bundlePage,
  eventsPage,
  page,
  usage,
} from "../../support/processes/package-usage.ts";
import {
  install,
  ofRepository,
  pack,
  type Packed,
  packageRoot,
  runNode,
} from "../../support/processes/packed.ts";
import { notBuilt, anyPort, ServerProcess } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

// @inputs dist docs/ deploy/ examples/ bench/README.md CONTRIBUTING.md

const readBuilt = (path: string): string => readFileSync(join(packageRoot, path), "utf8");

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

/** Serves the page from a different origin than the node's, and returns its `outcome`. */
async function outcomeIn(
  html: string,
  prepare?: (db: Truba) => Promise<unknown>,
): Promise<unknown> {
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
  await using db = await connect(node.address);
  await using browser = await launch();
  try {
    await prepare?.(db);
    const opened = await openPage(browser, `${origin}/?node=${encodeURIComponent(node.url)}`);
    await opened.waitForFunction("globalThis.outcome !== undefined");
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

  test("the tarball holds only code, types, the manual and the files that it links to", () => {
    const wanted = [
      /^(package\.json|README\.md|CHANGELOG\.md|CONTRIBUTING\.md|LICENSE)$/,
      /^dist\/(.+\.c?js|.+\.d\.c?ts|licences\.md|sbom\.cdx\.json)$/,
      /^docs\/(\w+\/)?[\w-]+\.(md|png|svg)$/,
      /^bench\/(README\.md|\w+\.svg)$/,
      /^deploy\/(Dockerfile|[\w-]+\.(md|yaml|env|service|sh))$/,
      /^examples\/.+\.(md|html|m?js|tsx?|json|py)$/,
    ];
    const paths = packed.files.map(({ path }) => path);
    assert.deepEqual(
      paths.filter(
        (path) => !wanted.some((kind) => kind.test(path)) || /^dist.*tsconfig|\.test\./.test(path),
      ),
      [],
    );
    for (const path of [
      "CHANGELOG.md",
      "dist/index.js",
      "dist/index.d.ts",
      "dist/browser.js",
      "dist/truba.browser.js",
      "dist/licences.md",
      "dist/sbom.cdx.json",
      "dist/index.cjs",
    ])
      assert.ok(paths.includes(path), `${path} is missing`);
  });

  test("every link of a packed page leads to a packed file", () => {
    const paths = packed.files.map(({ path }) => path);
    const links = paths
      .filter((path) => path.endsWith(".md") && !path.startsWith("dist/"))
      .flatMap((from) =>
        [...readBuilt(from).matchAll(/\]\(([^()\s:#]+)(#[^()\s]*)?\)/g)].map(([, link = ""]) => ({
          from,
          to: posix.join(posix.dirname(from), link),
        })),
      );
    assert.ok(links.length > 300, `found only ${links.length} links`);
    assert.deepEqual(
      links.filter(({ to }) => !paths.includes(to)),
      [],
    );
  });

  test("the secrets and data that deploy/ and the examples create are not packed", () => {
    using clone = new TemporaryDirectory();
    const { name, version, files } = JSON.parse(readBuilt("package.json"));
    writeFileSync(join(clone.path, "package.json"), JSON.stringify({ name, version, files }));
    const sources = ["deploy/compose.yaml", "examples/chat/worker.js", "examples/next/lib/jobs.ts"];
    for (const path of [
      ...sources,
      "deploy/secrets/peer-token",
      "deploy/secrets/truba.yaml",
      "examples/checkout.secret",
      "examples/data/node.json",
      "examples/chat/data/node.json",
      "examples/chat/node_modules/truba/index.js",
      "examples/nest/dist/main.js",
      "examples/next/.env",
      "examples/next/.next/server/page.js",
    ]) {
      mkdirSync(join(clone.path, dirname(path)), { recursive: true });
      writeFileSync(join(clone.path, path), "");
    }
    const paths = pack(clone.path, clone.path).files.map(({ path }) => path);
    assert.deepEqual(paths.sort(), [...sources, "package.json"]);
  });

  test("publint reports no problems", async () => {
    const bytes = readFileSync(packed.tarball);
    const tarball = bytes.buffer.slice(bytes.byteOffset, bytes.byteOffset + bytes.byteLength);
    const { messages } = await publint({ pack: { tarball }, strict: true });
    assert.deepEqual(messages, []);
  });

  test("attw resolves the types as ES modules, and those of the library in every mode", () => {
    const manifest = fileURLToPath(import.meta.resolve("@arethetypeswrong/cli/package.json"));
    const attw = join(dirname(manifest), "dist", "index.js");
    for (const flags of [
      ["--profile", "esm-only", "--exclude-entrypoints", ".", "./bullmq"],
      ["--entrypoints", ".", "./bullmq"],
    ]) {
      const { code, output } = runNode(packageRoot, attw, packed.tarball, ...flags);
      assert.equal(code, 0, output);
    }
  });

  const installed = (title: string, run: () => void | Promise<void>, options = {}): void =>
    void test(title, options, async () => {
      assert.equal(failed, undefined, failed);
      await run();
    });

  suite("in an empty project", () => {
    installed("runs from an ES module, and passes strict type checks with `nodenext`", () => {
      const checked = typeCheck(folder, usage, { module: "nodenext" });
      assert.equal(checked.code, 0, checked.output);
      assert.equal(runNode(folder, "usage.ts").output, "NOQUEUE true hello function\n");
    });

    installed("passes the same type checks with `bundler` resolution", () => {
      const settings = { module: "preserve", moduleResolution: "bundler" };
      const checked = typeCheck(folder, usage, settings);
      assert.equal(checked.code, 0, checked.output);
    });

    installed("accepts Temporal's objects, if `lib` has their types", () => {
      const text = `import { open } from "truba";
        await using db = await open({ memory: true, timeout: Temporal.Duration.from("PT1M") });
        await db.queue("default").push("x", { at: Temporal.Now.zonedDateTimeISO().startOfDay() });
        // @ts-expect-error a plain date has no time zone
        await db.queue("default").push("x", { at: Temporal.Now.plainDateISO() }).catch(String);
        console.log((await db.queue("default").pop({ wait: "1m" }))?.text());`;
      const settings = { module: "nodenext", lib: ["esnext"], skipLibCheck: true };
      const checked = typeCheck(folder, text, settings);
      assert.equal(checked.code, 0, checked.output);
      assert.equal(runNode(folder, "usage.ts").output, "x\n");
    });

    installed("infers the types of workflows", () => {
      const paths = { zod: [ofRepository("zod", "index.d.ts")] };
      const checked = typeCheck(folder, typedUsage, { module: "nodenext", paths });
      assert.equal(checked.code, 0, checked.output);
    });

    installed("P9: accepts the typed programs of 0.6.0, and checks the types of `onError`", () => {
      const checked = typeCheck(folder, publicTypesUsage, {
        module: "nodenext",
        declaration: true,
        skipLibCheck: true,
      });
      assert.equal(checked.code, 0, checked.output);
    });

    installed("reports a wrong argument as a type error", () => {
      const wrong = usage.replace("// @ts-expect-error a number is no task", "");
      const { code, output } = typeCheck(folder, wrong, { module: "nodenext" });
      assert.equal(code, 2);
      assert.match(output, /usage\.ts\(\d+,\d+\): error TS2345: .*'number'/);
    });

    installed("resolves to the browser entry point, whose types do not need Node's", () => {
      const checked = typeCheck(folder, browserUsage, {
        module: "preserve",
        moduleResolution: "bundler",
        customConditions: ["browser"],
        lib: ["es2023", "dom", "dom.iterable", "esnext.disposable"],
        types: [],
      });
      assert.equal(checked.code, 0, checked.output);
    });

    installed("`require` and `import` share one copy, with the CommonJS build's names", () => {
      const compare = `const built = require("./node_modules/truba/dist/" + file);
        const names = Object.keys(built);
        console.log(
          names.length > 0 && names.every((each) => required[each] === imported[each]),
          String(Object.keys(required).sort()) === String(names.sort()),
        );`;
      for (const loads of [
        "const required = require(name), imported = await import(name);",
        "const imported = await import(name), required = require(name);",
      ]) {
        const text = `(async () => {
          for (const [name, file] of [["truba", "index.cjs"], ["truba/bullmq", "bullmq.cjs"]]) {
            ${loads} ${compare}
          }
        })();`;
        const { output } = runNode(folder, "--input-type=commonjs", "--eval", text);
        assert.equal(output, "true true\ntrue true\n", loads);
      }
    });

    installed("an ES module shares its copy with a CommonJS file that it imports", () => {
      writeFileSync(join(folder, "plugin.cjs"), `module.exports = require("truba");`);
      const imports = [
        `import { Truba } from "truba";`,
        `import { Truba as required } from "./plugin.cjs";`,
      ];
      for (const lines of [imports, imports.toReversed()]) {
        const text = `${lines.join("")} console.log(required === Truba);`;
        assert.equal(runNode(folder, "--input-type=module", "--eval", text).output, "true\n");
      }
    });

    installed("`require` gets the CommonJS build where the ES module cannot be shared", () => {
      const esbuild = JSON.stringify(ofRepository("esbuild"));
      const compilingLoader = `const load = require.extensions[".js"];
        require.extensions[".js"] = (module, file) => {
          if (!/truba.dist.*[.]js$/.test(file)) return load(module, file);
          const source = require("fs").readFileSync(file, "utf8");
          module._compile(require(${esbuild}).transformSync(source, { format: "cjs" }).code, file);
        };`;
      for (const first of [compilingLoader, `import("truba");`]) {
        const text = `${first} const { open, Truba } = require("truba");
          open({ memory: true }).then((db) => (console.log(db instanceof Truba), db.close()));`;
        assert.equal(runNode(folder, "--input-type=commonjs", "--eval", text).output, "true\n");
      }
    });

    installed("a bundle with `import` and `require` has one copy", async () => {
      const contents = `import { Truba } from "truba"; console.log(require("truba").Truba === Truba);`;
      const stdin = { contents, resolveDir: folder };
      await build({ bundle: true, outfile: join(folder, "both.cjs"), stdin, platform: "node" });
      assert.equal(runNode(folder, "both.cjs").output, "true\n");
    });

    installed("a loader that cannot `require` an ES module gets the CommonJS build", () => {
      const text = `const { open } = require("truba");
        open({ memory: true }).then(async (db) => {
          console.log((await db.queue("default").push("x")).task);
          await db.close();
        });`;
      const { output } = runNode(
        folder,
        "--no-experimental-require-module",
        "--input-type=commonjs",
        "--eval",
        text,
      );
      assert.equal(output, "1\n");
    });

    installed("`instanceof TrubaError` works across the Node and browser entry points", () => {
      const text = `import { connect, TrubaError } from "truba";
        import { TrubaError as OfBrowsers } from "truba/browser";
        const error = await connect("no address at all").catch((error) => error);
        class Special extends TrubaError {}
        console.log(error instanceof TrubaError, error instanceof OfBrowsers);
        console.log(error instanceof Special, new Error("x") instanceof OfBrowsers, null instanceof TrubaError);`;
      const { output } = runNode(folder, "--input-type=module", "--eval", text);
      assert.equal(output, "true true\nfalse false false\n");
    });

    installed("the browser entry point uses the runtime's symbol for `await using`", () => {
      const text = `import { Truba } from "truba/browser";
        console.log(typeof Truba.prototype[Symbol.asyncDispose]);`;
      assert.equal(runNode(folder, "--input-type=module", "--eval", text).output, "function\n");
    });

    installed("errors, definitions and named workers work across two copies", () => {
      const text = `const other = require("./node_modules/truba/dist/index.cjs");
        import("truba").then(async (own) => {
          const [db, otherDb] = [await own.open("copies", { shared: true }), await other.open("./copies/", { shared: true })];
          const old = otherDb.queue(own.queue("default")).work({ name: "one" }, () => {});
          db.queue("default").work({ name: "one" }, () => {});
          const runs = db.workflows(other.workflow("order", { result: other.json() }));
          const fail = ({ attempt }) => Promise.reject(new other.FatalError("attempt " + attempt));
          runs.work({ name: "one" }, (ctx) => ctx.step("fail", fail).catch(String));
          await old.finished();
          console.log(await runs.result((await runs.start()).id));
          console.log(["Cancelled", "FatalError"].map((name) => new own[name]() instanceof other[name]));
          await otherDb.close();
          await db.close();
        });`;
      const { output } = runNode(folder, "--input-type=commonjs", "--eval", text);
      assert.equal(output, "FatalError: attempt 1\n[ true, true ]\n");
    });

    installed("truba/bullmq runs a job and throws TrubaError, with `import` and `require`", () => {
      for (const [type, imports] of Object.entries({
        module: `import { open, TrubaError } from "truba"; import { withTruba } from "truba/bullmq";`,
        commonjs: `const { open, TrubaError } = require("truba"), { withTruba } = require("truba/bullmq");`,
      })) {
        const flags = ["--no-experimental-require-module", `--input-type=${type}`];
        const { output } = runNode(folder, ...flags, "--eval", imports + oneJob);
        assert.match(output, /^sum 3 true NOTSUPPORTED\ntruba: .* the option lifo .*\n$/);
      }
    });

    installed("a typed BullMQ program compiles with Truba's types and with BullMQ's", () => {
      const files = Object.entries(typedBullMqFiles);
      for (const [name, text] of files) writeFileSync(join(folder, name), text);
      const checked = typeCheck(folder, files.map(([name]) => `import "./${name}";`).join(""), {
        module: "nodenext",
        declaration: true,
        skipLibCheck: true,
        allowImportingTsExtensions: true,
        paths: { bullmq: [ofRepository("bullmq", "dist", "esm", "index.d.ts")] },
      });
      assert.equal(checked.code, 0, checked.output);
    });

    installed("installs the `truba` command", () => {
      const version = (
        JSON.parse(readFileSync(join(packageRoot, "package.json"), "utf8")) as { version: string }
      ).version;
      const program = join(folder, "node_modules", ".bin", "truba");
      assert.equal(runNode(folder, program, "--version").output, `${version}\n`);
    });

    installed("serves an embedded database over HTTP and RESP, with the console", () => {
      const text = `
        import { connect, open } from "truba";
        const db = await open({ memory: true });
        const { url, clientAddress } = await db.listen({ port: 0, clientPort: 0 });
        const { status } = await fetch(url + "/v1/queues/missing/pop", { method: "POST" });
        const far = await connect(clientAddress);
        await far.queue("default").push("heard");
        await far.close();
        for (const path of ["/", "/page.js", "/docs/errors.md"]) console.log((await fetch(url + path)).status);
        console.log(status, (await db.queue("default").pop()).text());
        await db.close();`;
      assert.equal(
        runNode(folder, "--input-type=module", "--eval", text).output,
        "200\n200\n200\n404 heard\n",
      );
    });

    installed(
      "works inside a bundle; only listen() in an ES module needs it external",
      async () => {
        using away = new TemporaryDirectory();
        for (const [format, name, ...args] of [
          ["cjs", "main.cjs"],
          ["esm", "main.mjs", "without-listen"],
        ] as const) {
          const stdin = { contents: tourProgram, resolveDir: folder };
          await build({
            bundle: true,
            outfile: join(away.path, name),
            format,
            stdin,
            platform: "node",
          });
          assert.equal(runNode(away.path, name, ...args).output, "toured\n");
        }
      },
    );

    installed("exports its package.json", () => {
      const text = `console.log((await import("truba/package.json", { with: { type: "json" } })).default.name)`;
      const { output } = runNode(folder, "--no-warnings", "--input-type=module", "--eval", text);
      assert.equal(output, "truba\n");
    });
  });

  test("the library loads the server and pg only on demand", () => {
    const { packages } = graphOf(join(packageRoot, "dist", "index.js"));
    const loaded = [...packages].filter((name) => !name.startsWith("node:")).sort();
    assert.deepEqual(loaded, [
      "@noble/hashes/sha2.js",
      "@noble/hashes/utils.js",
      "croner",
      "sorted-btree",
    ]);
  });

  test("only truba/bullmq holds BullMQ's classes, and it holds no library and loads no package", () => {
    const holders = packed.files
      .map(({ path }) => path)
      .filter((path) => /\.c?js$/.test(path) && readBuilt(path).includes("\n// src/bullmq/"));
    assert.deepEqual(holders, ["dist/bullmq.cjs", "dist/bullmq.js"]);
    for (const text of holders.map(readBuilt)) {
      assert.deepEqual(text.match(/^\/\/ (src\/(?!bullmq|base|protocol)|node_modules).*/gm), null);
      assert.deepEqual(
        text.match(/(^import .* from |^} from |require\(|import\()"(?!node:).*/gm),
        null,
      );
    }
  });

  test("truba serve loads Fastify only on demand", () => {
    const chunks = join(packageRoot, "dist", "chunks");
    const loadsFastify = (start: string): boolean[] =>
      readdirSync(chunks)
        .filter((name) => name.startsWith(start) && name.endsWith(".js"))
        .map((name) => graphOf(join(chunks, name)).packages.has("#fastify"));
    assert.deepEqual([loadsFastify("serve-"), loadsFastify("http-port-")], [[false], [true]]);
  });

  test("the browser builds import no file, package or Node.js module", () => {
    for (const name of ["browser.js", "truba.browser.js"]) {
      const entry = join(packageRoot, "dist", name);
      assert.deepEqual(graphOf(entry), { files: new Set([entry]), packages: new Set() });
    }
  });

  test("the browser builds use nothing that Safari 18 lacks and Node's types allow", () => {
    const lacking = /\.getOrInsert|Error\.isError|Math\.sumPrecise|Iterator\.concat/;
    assert.equal(lacking.exec(readBuilt("dist/truba.browser.js"))?.[0], undefined);
    const text = `delete globalThis.Temporal;
      const { queue } = await import("./dist/truba.browser.js");
      console.log(queue("mails", { lease: "1m" }).name);`;
    assert.equal(runNode(packageRoot, "--input-type=module", "--eval", text).output, "mails\n");
  });

  test("the SBOM and the licence file list the bundled packages, and only one dependency is bundled", () => {
    const { components } = JSON.parse(readBuilt("dist/sbom.cdx.json"));
    const names: string[] = components.map(({ name }: { name: string }) => name);
    for (const name of ["fastify", "find-my-way", "preact", "eventsource-parser"])
      assert.ok(names.includes(name), name);
    for (const { name, version } of components)
      assert.ok(readBuilt("dist/licences.md").includes(`\n## ${name} ${version} `), name);
    const { dependencies } = JSON.parse(readBuilt("package.json"));
    // The files for browsers contain a copy.
    assert.deepEqual(
      names.filter((name) => name in dependencies),
      ["@noble/hashes"],
    );
  });

  test(
    "a page imports the browser build, pushes, consumes and commits a group",
    { skip: noChromium },
    async () => {
      assert.deepEqual(await outcomeIn(page), {
        seen: ["order 1", "order 2", "order 3"],
        record: "written",
        priority: "9007199254740993",
        refused: "NOQUEUE",
      });
    },
  );

  test("a page of another origin follows a run's output", { skip: noChromium }, async () => {
    const outcome = await outcomeIn(eventsPage, (db) => {
      const chats = db.workflows(workflow("chat"));
      chats.work(async (ctx) => {
        await ctx.step("greet", ({ emit }) => emit("é"));
        await ctx.waitFor("go");
        await ctx.step("answer", ({ emit }) => emit([1]).then(() => assert.fail()), {
          attempts: 1,
        });
      });
      return chats.start(null, { id: "r" });
    });
    const events = ["é", "commit", [1], "discard"];
    assert.deepEqual(outcome, { library: events, native: events });
  });

  test(
    "a page imports the minified build, patches a document and subscribes to it",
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
