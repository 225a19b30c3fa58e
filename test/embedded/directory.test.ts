/** What happens to a data directory while it is open, and on unusual mounts. */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { suite, test } from "node:test";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import { gunzipSync } from "node:zlib";
import { must } from "../../src/base/assert.ts";
import { systemError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { recordedOwner } from "../../src/base/ownership/owner-files.ts";
import { SharedDirectory } from "../../src/base/ownership/shared-directory.ts";
import { type EmbeddedTruba, open, type OpenOptions } from "../../src/index.ts";
import { refusal, until } from "../support/checks.ts";
import { replaceFileCall } from "../support/file-calls.ts";
import { TemporaryDirectory } from "../support/resources.ts";

// @inputs test/stored/

class Place extends TemporaryDirectory {
  data = join(this.path, "data");
  readonly lines: string[] = [];

  open(options: OpenOptions = {}): Promise<EmbeddedTruba> {
    const warn = (_: object, text: string): void => void this.lines.push(text);
    return open(this.data, { shared: true, logger: { ...silentLogger, warn }, ...options });
  }

  /** Another database, with one task. */
  async seed(): Promise<string> {
    await using db = await open(join(this.path, "seed"));
    await db.queue("default").push("seed");
    return join(this.path, "seed");
  }

  /** Two handles share the directory, and the second takes over. */
  async share(whileOpen = async (): Promise<void> => {}): Promise<void> {
    await using owner = await this.open();
    await whileOpen();
    await using other = await this.open();
    await other.queue("default").push("one");
    await owner.close();
    assert.deepEqual(await tasksOf(other), ["one"]);
    assert.deepEqual(this.lines, []);
  }
}

async function tasksOf(db: EmbeddedTruba): Promise<string[]> {
  return (await db.queue("default").peek({ count: 10 })).map((task) => task.text());
}

const skip = process.platform !== "linux";

suite("an open data directory", { skip }, () => {
  test("stays where it is after chdir, and so does the file of a backup", async (t) => {
    using place = new Place();
    const before = process.cwd();
    t.after(() => process.chdir(before));
    fs.mkdirSync(join(place.path, "a/b"), { recursive: true });
    process.chdir(place.path);
    fs.symlinkSync("a/b", "link");
    await using db = await open("link/../data");
    await db.queue("default").push("x".repeat(5_000));
    const saving = db.backup("a/file");
    process.chdir("a/b");
    await saving;
    assert.deepEqual(fs.readdirSync(".."), ["b", "data", "file"]);
  });

  test("acknowledges no write once it is replaced, and leaves the new one intact", async () => {
    using place = new Place();
    const seed = await place.seed();
    const db = await place.open({ shared: false });
    fs.renameSync(place.data, join(place.path, "old"));
    fs.renameSync(seed, place.data);
    await sleep(limits.ownerSyncCheckMs + 3);
    await assert.rejects(db.queue("default").push("late"), /was replaced while it was open/);
    await db.close();
    await using next = await place.open();
    assert.deepEqual(await tasksOf(next), ["seed"]);
  });

  test("is not created again by its shared handles, which wait for the next database", async () => {
    using place = new Place();
    const seed = await place.seed();
    await using owner = await place.open();
    await using other = await place.open();
    fs.renameSync(place.data, join(place.path, "old"));
    await sleep(limits.ownerSyncCheckMs + 3);
    const pushing = owner.queue("default").push("late");
    await until(() => /no longer holds a database/.test(place.lines.join()));
    assert.equal(fs.existsSync(place.data), false);
    fs.renameSync(seed, place.data);
    await pushing;
    assert.deepEqual(await tasksOf(other), ["seed", "late"]);
  });

  test("is not taken over while it is being copied", async () => {
    using place = new Place();
    const seed = await place.seed();
    fs.cpSync(seed, place.data, { recursive: true, filter: (path) => !path.endsWith("wal") });
    const directory = new SharedDirectory(place.data);
    const during = directory.isAtRest();
    fs.cpSync(seed, place.data, { recursive: true });
    assert.deepEqual(await Promise.all([during, directory.isAtRest()]), [false, true]);
  });

  test("is not taken for a copy while a new owner deletes the former claim", async (t) => {
    using place = new Place();
    const directory = new SharedDirectory(await place.seed());
    replaceFileCall(t, "readFileSync", (real, path) => {
      if (String(path).endsWith("owner.1"))
        fs.renameSync(String(path), `${directory.path}/owner.2`);
      return real();
    });
    assert.equal(await Promise.race([directory.isAtRest(), setImmediate("waits")]), false);
  });

  test("gets its socket back", async () => {
    using place = new Place();
    await place.share(async () => fs.rmSync(`${place.data}/truba.sock`));
  });

  test("changes no JSON file at a reopen", async () => {
    using place = new Place();
    const times = (): [string, number][] =>
      fs
        .readdirSync(place.data, { recursive: true, encoding: "utf8" })
        .filter((name) => name.endsWith(".json"))
        .map((name) => [name, fs.statSync(join(place.data, name)).ctimeMs]);
    await (await place.open()).close();
    const before = times();
    await place.share();
    assert.deepEqual(times(), [["node.json", before[0]?.[1]]]);
  });

  test("has the previous level if a first start of 0.7.0 ended right after writing node.json in format 3", async () => {
    using place = new Place();
    const sample = fs.readFileSync(join(import.meta.dirname, "../stored/identity-3.json.gz"));
    for (const [name, bytes] of Object.entries(JSON.parse(String(gunzipSync(sample))))) {
      fs.mkdirSync(dirname(join(place.data, name)), { recursive: true });
      fs.writeFileSync(join(place.data, name), String(bytes), "base64");
    }
    {
      await using db = await place.open();
      assert.match(await db.metrics(), /^truba_feature_level 5$/m);
      await db.finishUpgrade();
    }
    await place.share();
  });
});

suite("a shared directory on a mount", { skip }, () => {
  for (const how of ["refuses", "ignores"])
    test(`that ${how} chmod keeps its socket in a private directory`, async (t) => {
      using place = new Place();
      const mask = process.umask(0);
      t.after(() => process.umask(mask));
      replaceFileCall(t, "chmodSync", (_, path) => {
        if (how === "refuses") throw systemError("EINVAL", String(path));
      });
      fs.mkdirSync(place.data);
      await place.share(async () => {
        const parent = dirname(fs.realpathSync(`${place.data}/truba.sock`));
        assert.equal(fs.statSync(parent).mode & 0o777, 0o700);
      });
      assert.doesNotMatch(fs.readdirSync(place.data).join(), /sock/);
    });

  test("without sockets uses a private temporary directory, or says why it cannot", async (t) => {
    using place = new Place();
    replaceFileCall(t, "mkdirSync", (real, path) => {
      if (String(path).includes("truba.sock")) throw systemError("EPERM", String(path));
      return real();
    });
    await place.share(async () => {
      const parent = dirname(must(recordedOwner(place.data)?.address));
      assert.equal(fs.statSync(parent).mode & 0o777, 0o700);
      const copy = new SharedDirectory(`${place.data}-copy`);
      fs.cpSync(`${place.data}/owner.1`, `${copy.path}/owner.1`);
      assert.equal(await copy.maybeConnect(), undefined);
      fs.rmSync(parent, { recursive: true });
      assert.match(String(new SharedDirectory(place.data).unreachableText), /cannot hold a socket/);
    });
    replaceFileCall(t, "mkdtempSync", (_, path) => {
      throw systemError("EROFS", String(path));
    });
    const { code, message } = await refusal(place.open());
    assert.match(`${code} ${message}`, /^BADCONFIG .*EPERM.*EROFS.*set TMPDIR/);
  });

  for (const [what, call] of [
    ["temporary directory", "mkdtempSync"],
    ["/proc", "statSync"],
  ] as const)
    test(`with a long path needs no ${what}`, async (t) => {
      using place = new Place();
      place.data += "-long".repeat(30);
      replaceFileCall(t, call, (real, path) => {
        if (call === "statSync" && !String(path).startsWith("/proc/")) return real();
        throw systemError("EROFS", String(path));
      });
      await place.share();
    });

  test("with one owner for all files opens again", async (t) => {
    using place = new Place();
    for (const call of ["statSync", "fstatSync"] as const)
      replaceFileCall<object>(t, call, (real) => Object.assign(real(), { uid: 4_321 }));
    await place.share();
  });

  test("without a size accepts writes", async (t) => {
    using place = new Place();
    replaceFileCall<object>(t, "statfsSync", (real) => ({ ...real(), blocks: 0, bavail: 0 }));
    await place.share();
    await using db = await place.open();
    assert.match(await db.metrics(), /^truba_disk_free_bytes \+Inf$/m);
  });
});
