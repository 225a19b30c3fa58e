/** The console, and the error reference that problems link to. Files are read on first use. */
import { createHash } from "node:crypto";
import { gzipSync } from "node:zlib";
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { document as documentName } from "../../protocol/verbs/document-results.ts";
import { text } from "../../protocol/verbs/field.ts";
import { type Answer, type HttpCall, type Route, bytesAnswer } from "./route.ts";
import { readServedFile } from "./served-files.ts";

const served = [
  ["/", "dist/console/index.html", "The console"],
  ["/page.css", "dist/console/page.css", "Stylesheet of the console"],
  ["/page.js", "dist/console/page.js", "Script of the console"],
  ["/icon.svg", "dist/console/icon.svg", "Icon of the console"],
  ["/documents", "dist/console/index.html", "The console, opened at the documents"],
  ["/docs/errors.md", "docs/reference/errors.md", "All errors and what to do about them"],
] as const;

const mediaTypes: Readonly<Record<string, string>> = {
  html: "text/html; charset=utf-8",
  md: "text/markdown; charset=utf-8",
  svg: "image/svg+xml",
  css: "text/css; charset=utf-8",
  js: "text/javascript; charset=utf-8",
};

export function staticRoutes(): readonly Route[] {
  return [
    ...served.map(([path, file, summary]) => fileRoute(path, file, summary)),
    testPage("/test"),
    { ...testPage("/d/{name}/test"), parameters: { name: documentName } },
    testPageFiles(),
  ];
}

/** The page finds its document and its files by relative URLs. */
function testPage(path: string): Route {
  const toRoot = "../".repeat(path.split("/").length - 2);
  const read = (): Buffer => {
    const html = readServedFile("dist/console/test.html").toString("utf8");
    return Buffer.from(html.replaceAll('"documents/', `"${toRoot}documents/`));
  };
  const route = staticRoute(path, "The test page of the exercise", read, must(mediaTypes["html"]));
  return { ...route, group: "exercise" };
}

function testPageFiles(): Route {
  const [path, summary] = ["/documents/{file}", "Style and script of the test page"];
  const routeOf = (name: string): Route => fileRoute(path, `dist/console/${name}`, summary);
  const routes = new Map(["test.js", "test.css"].map((name) => [name, routeOf(name)]));
  return {
    ...must(routes.get("test.js")),
    parameters: { file: text("name of the file", { example: "test.js" }) },
    errors: ["NOROUTE"],
    handle: (call) => {
      const name = must(call.parameters["file"]);
      const route = routes.get(name);
      if (route === undefined)
        throw new TrubaError("NOROUTE", `there is no file ${JSON.stringify(name.slice(0, 200))}`);
      return route.handle(call);
    },
  };
}

function fileRoute(path: string, file: string, summary: string): Route {
  const type = must(mediaTypes[file.slice(file.lastIndexOf(".") + 1)]);
  return staticRoute(path, summary, () => readServedFile(file), type);
}

/** A route with a constant response. `read` is called once, on the first request. */
export function staticRoute(
  path: string,
  summary: string,
  read: () => Buffer,
  type: string,
): Route {
  let answer: ((call: HttpCall) => Answer) | undefined;
  return {
    method: "GET",
    path,
    id: `get_${path.replaceAll(/\W+/g, "_")}`,
    group: "node",
    role: "public",
    summary,
    answers: {
      200: {
        description: summary,
        mediaType: type.replace(/;.*/, ""),
        headers: { ETag: "hash of the content" },
      },
      304: { description: "the content matches If-None-Match" },
    },
    handle: (call) => (answer ??= answersWith(read(), type))(call),
  };
}

function answersWith(bytes: Buffer, type: string): (call: HttpCall) => Answer {
  const hash = createHash("sha256").update(bytes).digest("base64url").slice(0, 22);
  let compressed: Buffer | undefined;
  return (call) => {
    const gzip = /\bgzip\b(?!\s*;\s*q=0(?![.\d]*[1-9]))/i.test(
      call.headers["accept-encoding"] ?? "",
    );
    const etag = gzip ? `"${hash}-gzip"` : `"${hash}"`;
    const headers = { etag, "cache-control": "no-cache", vary: "Origin, Accept-Encoding" };
    if (isKnown(call, etag)) return { status: 304, headers, body: { kind: "none" } };
    if (!gzip) return bytesAnswer(bytes, type, headers);
    compressed ??= gzipSync(bytes);
    return bytesAnswer(compressed, type, { ...headers, "content-encoding": "gzip" });
  };
}

/** Whether the client has already cached the response with this ETag. */
export function isKnown({ headers }: HttpCall, etag: string): boolean {
  const known = headers["if-none-match"];
  if (known === undefined) return false;
  return (
    known.trim() === "*" ||
    known.split(",").some((each) => each.trim().replace(/^W\//, "") === etag)
  );
}
