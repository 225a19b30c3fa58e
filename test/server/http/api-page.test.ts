/** The page at /api: its lines are pasted into a shell and do what they say. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { suite, test } from "node:test";
import { HttpWorld } from "./http-world.ts";

suite("the page at /api", () => {
  test("each address has a line for curl, which a node takes", async () => {
    await using world = await HttpWorld.start();
    const page = (await world.good({ method: "GET", path: "/api" })).bytes.toString();
    const lines = [...page.matchAll(/<pre><code>(curl [^<]*)<\/code>/g)].map(([, line = ""]) =>
      line.replaceAll("&#39;", "'").replaceAll("&quot;", '"').replaceAll("&amp;", "&"),
    );
    assert.equal(lines.length, page.match(/<details /g)?.length);
    const refused: string[] = [];
    // The shell says what the words are; the request is then made here, as curl would make it.
    const input = lines.map((line) => `printf '%s\\0' ${line}\nprintf '\\1'\n`).join("");
    const commands = spawnSync("sh", { input, encoding: "utf8" }).stdout.split("\u0001");
    assert.equal(commands.length, lines.length + 1);
    for (const [at, line] of lines.entries()) {
      const words = (commands[at] ?? "").split("\0").slice(1, -1);
      if (words.includes("-N")) continue;
      const after = (flag: string): string | undefined =>
        words.includes(flag) ? words[words.indexOf(flag) + 1] : undefined;
      const url = new URL(words.at(-1) ?? "");
      const type = after("-H")?.replace("Content-Type: ", "");
      const answered = await world.ask({
        method: after("-X") ?? "GET",
        path: url.pathname + url.search,
        bytes: after("--data-binary") ?? "",
        headers: type === undefined ? {} : { "content-type": type },
      });
      const { code = answered.headers["truba-error"] } = (answered.json ?? {}) as {
        code?: string;
      };
      if (answered.status >= 400 && /^BAD|^NOROUTE|^ERR$/.test(String(code)))
        refused.push(`${line}: ${answered.bytes.toString()}`);
    }
    assert.deepEqual(refused, []);
  });
});
