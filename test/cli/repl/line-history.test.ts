/** The REPL's history file is private to the user, bounded, and free of secrets. */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { suite, test } from "node:test";
import { historyPath, isKept, LineHistory } from "../../../src/cli/repl/line-history.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

class Place extends TemporaryDirectory {
  readonly file = historyPath({ XDG_STATE_HOME: this.path });
}

suite("the REPL's history", () => {
  test("the history file is under XDG_STATE_HOME, unless that path is relative", () => {
    assert.equal(historyPath({ XDG_STATE_HOME: "/state" }), "/state/truba/repl_history");
    assert.match(historyPath({}), /\/\.local\/state\/truba\/repl_history$/);
    assert.equal(historyPath({ XDG_STATE_HOME: "state" }), historyPath({}));
  });

  test("the history persists, and its file is made readable only by its owner", () => {
    using place = new Place();
    LineHistory.open(place.file).add("GET a");
    fs.chmodSync(place.file, 0o644);
    const history = LineHistory.open(place.file);
    history.add("queue list");
    assert.deepEqual(history.lines, ["GET a"]);
    assert.deepEqual(LineHistory.open(place.file).lines, ["GET a", "queue list"]);
    assert.equal(fs.statSync(place.file).mode & 0o777, 0o600);
    assert.equal(fs.statSync(dirname(place.file)).mode & 0o777, 0o700);
  });

  test("the history omits secrets, indented lines, control characters and long lines", () => {
    for (const line of [
      "AUTH secret",
      "auth secret",
      "HELLO 3 AUTH default secret",
      " SET a secret",
      "",
      "a\u001b[2J",
      "x".repeat(4_097),
    ])
      assert.equal(isKept(line), false, JSON.stringify(line));
    for (const line of ["SET a authority", "queue push emails труба", "author"])
      assert.equal(isKept(line), true, line);
    using place = new Place();
    const history = LineHistory.open(place.file);
    history.add("AUTH secret");
    history.add("GET a");
    assert.equal(fs.readFileSync(place.file, "utf8"), "GET a\n");
  });

  test("the history keeps the last 1,000 lines and rewrites an oversized file", () => {
    using place = new Place();
    const lines = Array.from({ length: 12_000 }, (_, at) => `line ${at} ${"x".repeat(90)}`);
    fs.mkdirSync(dirname(place.file), { recursive: true });
    fs.writeFileSync(place.file, `AUTH secret\n${lines.join("\n")}\n`);
    assert.deepEqual(LineHistory.open(place.file).lines, lines.slice(-1_000));
    assert.equal(fs.readFileSync(place.file, "utf8"), `${lines.slice(-1_000).join("\n")}\n`);
    assert.deepEqual(fs.readdirSync(dirname(place.file)), ["repl_history"]);
  });

  test("an unwritable history file causes no error", () => {
    using place = new Place();
    fs.writeFileSync(join(place.path, "truba"), "a file");
    const history = LineHistory.open(place.file);
    history.add("GET a");
    assert.deepEqual(history.lines, []);
  });
});
