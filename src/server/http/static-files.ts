/** The pages, and the error reference that problems link to. Read into memory once per port. */
import { createHash } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { packageRoot } from "../package-root.ts";
import { documentName } from "./document-schemas.ts";
import { type HttpCall, type Route, bytesAnswer } from "./route.ts";
import { text } from "./wire-fields.ts";

const served = [
  ["/", "web/index.html", "The node's page"],
  ["/page.css", "web/page.css", "Its style"],
  ["/page.js", "web/page.js", "Its script"],
  ["/icon.svg", "web/icon.svg", "Its icon"],
  ["/documents", "web/documents/documents.html", "The documents' page"],
  ["/docs/errors.md", "docs/errors.md", "All errors and what to do about them"],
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
    documentFiles(),
  ];
}

/** The page finds its document by a relative URL. */
function testPage(path: string): Route {
  const route = fileRoute(path, "web/documents/test.html", "The test page of the exercise");
  return { ...route, group: "exercise" };
}

/** Styles and scripts of the documents' pages: many small files at one address. */
function documentFiles(): Route {
  const path = "/documents/{file}";
  const summary = "Styles and scripts of the documents' pages";
  const routes = new Map(
    readdirSync(new URL("web/documents/", packageRoot))
      .filter((name) => /\.(css|js)$/.test(name))
      .map((name) => [name, fileRoute(path, `web/documents/${name}`, summary)]),
  );
  return {
    ...staticRoute(path, summary, Buffer.alloc(0), "text/javascript"),
    parameters: { file: text({ description: "name of the file", example: "page.js" }) },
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
  return staticRoute(path, summary, readFileSync(new URL(file, packageRoot)), type);
}

/** An address whose answer is always the same. */
export function staticRoute(path: string, summary: string, bytes: Buffer, type: string): Route {
  const etag = `"${createHash("sha256").update(bytes).digest("base64url").slice(0, 22)}"`;
  const headers = { etag, "cache-control": "no-cache" };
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
        headers: { ETag: "of its bytes" },
      },
      304: { description: "the bytes are those of If-None-Match" },
    },
    handle: (call) =>
      isKnown(call, etag)
        ? { status: 304, headers, body: { kind: "none" } }
        : bytesAnswer(bytes, type, headers),
  };
}

/** Whether the client has the answer with this ETag already. */
export function isKnown({ headers }: HttpCall, etag: string): boolean {
  const known = headers["if-none-match"];
  if (known === undefined) return false;
  return (
    known.trim() === "*" ||
    known.split(",").some((each) => each.trim().replace(/^W\//, "") === etag)
  );
}
