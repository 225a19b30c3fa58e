/** User-supplied paths are normalized, or rejected with a reason. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pathToFileURL } from "node:url";
import * as fc from "fast-check";
import { intendedPath, readPath } from "../../../src/base/files/user-path.ts";
import type { PathSurroundings } from "../../../src/base/files/user-path.ts";
import { byRound } from "../../support/round.ts";

function machine(changes: Partial<PathSurroundings> = {}): PathSurroundings {
  return { platform: "linux", home: () => "/home/ada", exists: () => false, ...changes };
}

function unknownUser(): never {
  throw new Error("ENOENT: no such file or directory, uv_os_homedir");
}

/** Returns the path, or `!` followed by the reason for rejecting it. */
function read(given: unknown, changes?: Partial<PathSurroundings>): string {
  const reading = readPath(given, machine(changes));
  return "path" in reading ? reading.path : `!${reading.problem}`;
}

suite("user-supplied paths", () => {
  test("leaves an ordinary path unchanged", () => {
    for (const path of [
      "data",
      "./data",
      "../data/",
      "/var/lib/truba",
      ".",
      "/",
      "a b/c",
      "été/данные",
      "a$b",
      "50%",
      "x~",
      "a:b",
      "o'neill/data",
      "👩‍🚀",
    ])
      assert.equal(read(path), path);
  });

  test("strips surrounding quotes, line endings, whitespace and invisible characters", () => {
    const clinging = ['"/data"', "'/data'", "`/data`", "“/data”", "„/data“", "‘/data’", "«/data»"];
    clinging.push(
      "/data\r",
      "/data\r\n",
      " /data\t",
      "\ufeff/data",
      "\u202a/data",
      "/data\u00a0",
      '" /data "\r',
    );
    for (const path of clinging) assert.equal(read(path), "/data", JSON.stringify(path));
  });

  test("expands ~ to the current user's home directory, and rejects ~name", () => {
    assert.equal(read("~"), "/home/ada");
    assert.equal(read("~/truba"), "/home/ada/truba");
    assert.equal(read('"~/truba"\r'), "/home/ada/truba");
    assert.equal(read("~/truba", { home: () => "/" }), "/truba");
    assert.match(read("~root/truba"), /^!begins with ~NAME/);
    for (const home of [() => "", unknownUser]) assert.match(read("~/x", { home }), /no home/);
  });

  test("accepts a file: URL as a string or as an object from any realm", () => {
    const url = pathToFileURL("/srv/my data");
    assert.equal(read(url), "/srv/my data");
    assert.equal(read(url.href), "/srv/my data");
    assert.equal(read({ href: url.href, protocol: "file:" }), "/srv/my data");
    assert.equal(read("file:///C:/truba", { platform: "win32" }), "C:\\truba");
    for (const wrong of [
      new URL("https://a.example/data"),
      "http://a/b",
      "postgres://a/b",
      "file:./data",
      "file://host/data",
      "file:///data?x",
      "file:///a%2Fb",
      "file:///a%0ab",
    ])
      assert.match(read(wrong), /^!/, String(wrong));
  });

  test("rejects a path that is clearly a mistake, and gives the reason", () => {
    const reasons: Readonly<Record<string, RegExp>> = {
      "": /must be a path of 1 to 4,096 bytes/,
      " \r": /must be a path of 1 to 4,096 bytes/,
      [`/${"x".repeat(4_096)}`]: /must be a path of 1 to 4,096 bytes/,
      "C:\truba\new": /invisible character; .*"\\t"/,
      "a\0b": /invisible/,
      "da\u200bta": /invisible/,
      "da\ufffdta": /not valid UTF-8/,
      '"/data': /begins or ends with a quote/,
      "/data”": /begins or ends with a quote/,
      "undefined/data": /value that is unset/,
      "/srv/null": /value that is unset/,
      "--insecure": /begins with "-"/,
      "./data # on the large disk": /comment/,
      "./data,": /comma/,
      "<DIR>": /placeholder/,
      "{{ .Values.data }}": /placeholder/,
      "$(pwd)/data": /variable/,
      "[object Object]": /value that is unset/,
      "$HOME/truba": /unexpanded variable/,
      "${DATA:-/data}/x": /unexpanded variable/,
      "%APPDATA%/truba": /unexpanded variable/,
      "%h/data": /unexpanded variable/,
      ":memory:": /not a directory name/,
      "C:\\truba\\new": /Windows drive letter/,
      "C:/truba": /Windows drive letter/,
      ".\\data": /backslash/,
    };
    for (const [path, reason] of Object.entries(reasons)) assert.match(read(path), reason, path);
    for (const wrong of [
      undefined,
      null,
      5,
      true,
      {},
      { path: "/data" },
      ["/data"],
      Buffer.from("/data"),
    ])
      assert.match(read(wrong), /^!must be a path .* or a file: URL$/);
  });

  test("accepts backslashes and drive letters on Windows", () => {
    for (const path of ["C:\\truba\\new", ".\\data", "\\\\server\\c$\\data"])
      assert.equal(read(path, { platform: "win32" }), path);
    assert.equal(
      read("~\\truba", { platform: "win32", home: () => "C:\\Users\\ada" }),
      "C:\\Users\\ada\\truba",
    );
  });

  test("P10: keeps using a directory that exists under the literal, unnormalized name", () => {
    const there = new Set(['"/data"', "~/truba", "./data\r", "C:\\truba", "$HOME"]);
    for (const path of there) assert.equal(read(path, { exists: (one) => there.has(one) }), path);
  });

  test("any text yields either a reason or a path that normalizes to itself", async () => {
    const piece = fc.constantFrom(
      "~",
      "/",
      "\\",
      '"',
      "“",
      "\r",
      " ",
      "\0",
      "$",
      "{",
      "}",
      "%",
      "a",
      "file:",
      "C:",
      ".",
      "\ud800",
    );
    const texts = fc.array(piece, { maxLength: 9 }).map((pieces) => pieces.join(""));
    await fc.assert(
      fc.property(texts, (text) => {
        const reading = intendedPath(text, machine());
        if ("path" in reading) assert.deepEqual(intendedPath(reading.path, machine()), reading);
        else assert.notEqual(reading.problem, "");
      }),
      { numRuns: byRound({ short: 300, long: 3_000 }) },
    );
  });
});
