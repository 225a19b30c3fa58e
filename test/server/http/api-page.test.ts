/** The curl examples on the /api page work when they are pasted into a shell. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { suite, test } from "node:test";
import { HttpWorld } from "./http-world.ts";

suite("the page at /api", () => {
  test("every route on /api has a curl example that the node accepts", async () => {
    await using world = await HttpWorld.start();
    const page = (await world.good({ method: "GET", path: "/api" })).bytes.toString();
    const lines = [...page.matchAll(/<pre><code>(curl [^<]*)<\/code>/g)].map(([, line = ""]) =>
      line.replaceAll("&#39;", "'").replaceAll("&quot;", '"').replaceAll("&amp;", "&"),
    );
    assert.equal(lines.length, page.match(/<details /g)?.length);
    const refused: string[] = [];
    // A shell splits each line into arguments. The test then sends the request as curl would.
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
