/** Paths as people type them are cleaned, or refused with a reason. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pathToFileURL } from "node:url";
import fc from "fast-check";
import { intendedPath, readPath } from "../../../src/base/files/user-path.ts";
import type { PathSurroundings } from "../../../src/base/files/user-path.ts";
import { byRound } from "../../round.ts";

function machine(changes: Partial<PathSurroundings> = {}): PathSurroundings {
  return { platform: "linux", home: () => "/home/ada", exists: () => false, ...changes };
}

function unknownUser(): never {
  throw new Error("ENOENT: no such file or directory, uv_os_homedir");
}

/** The path, or `!` and the reason. */
function read(given: unknown, changes?: Partial<PathSurroundings>): string {
  const reading = readPath(given, machine(changes));
  return "path" in reading ? reading.path : `!${reading.problem}`;
}

suite("paths as they are given", () => {
  test("a plain path stays as it is", () => {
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

  test("what clings to a path is taken off: quotes, line ends, blanks, marks that cannot be seen", () => {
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

  test("~ is the home directory, of this user only", () => {
    assert.equal(read("~"), "/home/ada");
    assert.equal(read("~/truba"), "/home/ada/truba");
    assert.equal(read('"~/truba"\r'), "/home/ada/truba");
    assert.equal(read("~/truba", { home: () => "/" }), "/truba");
    assert.match(read("~root/truba"), /^!begins with ~ and a name/);
    for (const home of [() => "", unknownUser]) assert.match(read("~/x", { home }), /no home/);
  });

  test("a file: URL is a path, as text and as an object of any realm", () => {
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

  test("what cannot be meant is refused with its reason", () => {
    const reasons: Readonly<Record<string, RegExp>> = {
      "": /must be a path of 1 to 4,096 bytes/,
      " \r": /must be a path of 1 to 4,096 bytes/,
      [`/${"x".repeat(4_096)}`]: /must be a path of 1 to 4,096 bytes/,
      "C:\truba\new": /invisible character .*"\\t"/,
      "a\0b": /invisible/,
      "da\u200bta": /invisible/,
      "da\ufffdta": /no UTF-8/,
      '"/data': /quote at one of its ends/,
      "/data”": /quote at one of its ends/,
      "undefined/data": /value that is not set/,
      "/srv/null": /value that is not set/,
      "--insecure": /begins with "-"/,
      "./data # on the large disk": /comment/,
      "./data,": /comma/,
      "<DIR>": /placeholder/,
      "{{ .Values.data }}": /placeholder/,
      "$(pwd)/data": /variable/,
      "[object Object]": /value that is not set/,
      "$HOME/truba": /has a variable/,
      "${DATA:-/data}/x": /has a variable/,
      "%APPDATA%/truba": /has a variable/,
      "%h/data": /has a variable/,
      ":memory:": /names no folder/,
      "C:\\truba\\new": /drive of Windows/,
      "C:/truba": /drive of Windows/,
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

  test("on Windows backslashes and drives are as they should be", () => {
    for (const path of ["C:\\truba\\new", ".\\data", "\\\\server\\c$\\data"])
      assert.equal(read(path, { platform: "win32" }), path);
    assert.equal(
      read("~\\truba", { platform: "win32", home: () => "C:\\Users\\ada" }),
      "C:\\Users\\ada\\truba",
    );
  });

  test("P10: a folder that is there under the very name goes on being used", () => {
    const there = new Set(['"/data"', "~/truba", "./data\r", "C:\\truba", "$HOME"]);
    for (const path of there) assert.equal(read(path, { exists: (one) => there.has(one) }), path);
  });

  test("any text gives a path that is read the same again, or a reason", () => {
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
    fc.assert(
      fc.property(texts, (text) => {
        const reading = intendedPath(text, machine());
        if ("path" in reading) assert.deepEqual(intendedPath(reading.path, machine()), reading);
        else assert.notEqual(reading.problem, "");
      }),
      { numRuns: byRound({ short: 300, long: 3_000 }) },
    );
  });
});
