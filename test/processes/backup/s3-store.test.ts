/** The S3 store against real servers. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { after, before, suite, test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { inspect, promisify } from "node:util";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import type { ObjectStore } from "../../../src/base/objects/object-store.ts";
import { openStore } from "../../../src/base/objects/open-store.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { callsOf, keysOf, objectStoreContract } from "../../contract/object-store.ts";
import { builtLibrary, loadLibrary } from "../../support/build.ts";
import { Certificates, noOpenssl } from "../../support/certificates.ts";
import { refusal } from "../../support/checks.ts";
import { S3Server, noRclone, noS3, s3Keys } from "../../support/processes/s3-server.ts";
import { TemporaryDirectory, listenLocally } from "../../support/resources.ts";

const clock = new SystemClock();
const bytes = Buffer.from("one");

suite("SeaweedFS", { skip: noS3 }, () => {
  const bucket = "s3://backups";
  let s3: S3Server;
  const dial = () => connect(Number(new URL(s3.directEndpoint).port), "127.0.0.1");
  before(async () => {
    s3 = await S3Server.start();
    await s3.bucket("backups");
  });
  after(() => s3[Symbol.asyncDispose]());

  objectStoreContract("S3", () => {
    const url = `${bucket}/${randomUUID()}`;
    return () => s3.store(url);
  });

  test("archives with odd and nested prefixes stay apart", () => checkPrefixes(s3));

  test("a listing spans pages", () => checkPages(s3.store(`${bucket}/many +&é`)));

  test("a large object whose answer was lost is found by the next attempt", async () => {
    const store = openStore(s3.place(`${bucket}/large`), clock);
    const object = randomBytes(16_777_216);
    s3.outage = "lost-answer";
    await assert.rejects(store.create("log/1", object), { code: "NOCONNECTION" });
    s3.outage = undefined;
    assert.equal(await store.create("log/1", object), false);
    assert.ok((await store.get("log/1"))?.equals(object));
  });

  test("the server refuses bytes that changed on the way", async (t) => {
    const proxy = createServer((client) => {
      client.on("data", (chunk: Buffer) => {
        if (chunk.includes("intact")) chunk.write("broken", chunk.indexOf("intact"));
      });
      pipeline(client, dial(), client, () => {});
    });
    t.after(() => void proxy.close());
    const endpoint = `http://127.0.0.1:${await listenLocally(proxy)}`;
    const store = openStore({ ...s3.place(`${bucket}/changed`), endpoint }, clock);
    await assert.rejects(store.create("log/1", Buffer.from("intact")), { code: "NOCONNECTION" });
    assert.equal(await store.get("log/1"), undefined);
  });

  test("wrong keys, a wrong clock, a missing bucket and a missing permission are named", async () => {
    const late = new SimulatedClock();
    late.jumpWall(Date.now() - late.wallMs() - 3_600_000);
    const wrong = (field: string) => s3.store(bucket, { ...s3Keys.writer, [field]: "made-up" });
    const reader = s3.store(`${bucket}/shop`, s3Keys.reader);
    for (const [calls, expected] of [
      [callsOf(wrong("accessKeyId")), /does not know the access key id from credentials\(\)/],
      [callsOf(wrong("secretAccessKey")), /secret access key .* does not match/],
      [callsOf(openStore(s3.place(bucket), late)), /clock is too far/],
      // To this server, a PUT into a missing bucket is a request to create the bucket.
      [callsOf(s3.store("s3://missing")).slice(1), /the bucket "missing" does not exist/],
      [
        [() => reader.create("log/1", Buffer.alloc(8_388_608))],
        /allow s3:PutObject on backups\/shop\/\*/,
      ],
      [[() => reader.delete("log/1")], /allow s3:DeleteObject/],
    ] as const)
      for (const call of calls) {
        const error = await refusal(call);
        assert.match(error.message, expected);
        assert.equal(error.code, "BADCONFIG");
        assert.doesNotMatch(inspect(error), /made-up/);
      }
  });

  test(
    "a program archives over TLS once it trusts the authority",
    { skip: noOpenssl },
    async (t) => {
      using certificates = new Certificates();
      using folder = new TemporaryDirectory();
      const { certificate: cert, key } = certificates.server;
      const proxy = createTlsServer({ cert, key }, (client) =>
        pipeline(client, dial(), client, () => {}),
      );
      t.after(() => void proxy.close());
      const endpoint = `https://127.0.0.1:${await listenLocally(proxy)}`;
      const script = `const { open } = await import(${JSON.stringify(builtLibrary)});
      const db = await open("data", { archive: "${bucket}/tls" });
      await db.archived();
      await db.close();
      console.log(process.getActiveResourcesInfo());`;
      const run = (more = {}) =>
        promisify(execFile)(process.execPath, ["--input-type=module", "-e", script], {
          cwd: folder.path,
          env: { ...s3.variables, AWS_ENDPOINT_URL_S3: endpoint, ...more },
        });
      await assert.rejects(run(), /TLS certificate .* NODE_EXTRA_CA_CERTS/);
      const { stdout } = await run({ NODE_EXTRA_CA_CERTS: certificates.authority.certificateFile });
      assert.doesNotMatch(stdout, /TCP|TLS/, "an idle connection keeps the process alive");
      assert.equal((await keysOf(s3.store(`${bucket}/tls`), "bases")).length, 1);
    },
  );
});

suite("rclone, which ignores If-None-Match", { skip: noRclone }, () => {
  let s3: S3Server;
  before(async () => (s3 = await S3Server.start("rclone")));
  after(() => s3[Symbol.asyncDispose]());

  test("archives with odd and nested prefixes stay apart", () => checkPrefixes(s3));

  test("a listing spans pages", async () => checkPages(s3.store(await s3.bucket())));

  test("a node refuses the store, and uses it with singleWriter", async () => {
    using folder = new TemporaryDirectory();
    const { open } = await loadLibrary();
    const archive = s3.place(await s3.bucket());
    await assert.rejects(open(folder.path, { archive }), {
      code: "BADCONFIG",
      message: /singleWriter: true/,
    });
    for (const name of ["first", "second"]) {
      await using db = await open(folder.path, { archive: { ...archive, singleWriter: true } });
      await db.queue(name).create();
      await db.archived();
    }
    assert.equal((await keysOf(s3.store(archive.url), "bases")).length, 1);
  });
});

async function checkPrefixes(s3: S3Server): Promise<void> {
  const bucket = await s3.bucket();
  const prefixes = [
    "",
    "a",
    "a/log",
    "a/log/3",
    "a b",
    "a+b/",
    "a%2520b",
    "<a&amp;'b\">=(*)",
    "архив/🎺",
  ];
  const stores = prefixes.map((prefix) => s3.store(`${bucket}/${prefix}`));
  for (const store of stores)
    for (const key of ["log/1", "log/2"]) await store.create(key, Buffer.from(store.name));
  for (const store of stores) {
    assert.equal(String(await store.get("log/1")), store.name);
    assert.deepEqual(await keysOf(store, "log", { after: "log/1" }), ["log/2"], store.name);
    assert.deepEqual(
      await keysOf(store, "log", { after: "log/0" }),
      ["log/1", "log/2"],
      store.name,
    );
    await store.delete("log/2");
    assert.deepEqual(await keysOf(store, "log"), ["log/1"], store.name);
  }
}

async function checkPages(store: ObjectStore): Promise<void> {
  const keys = Array.from({ length: 1_010 }, (_, at) => `log/${1_000 + at}`);
  for (let at = keys.length - 10; at >= 0; at -= 10)
    await Promise.all(keys.slice(at, at + 10).map((key) => store.create(key, bytes)));
  assert.deepEqual(await keysOf(store, "log", { after: keys[1] }), keys.slice(2));
  const listed: string[] = [];
  // Retention deletes keys while it lists them, so a page may begin after a key that is gone.
  for await (const key of store.list("log")) if (listed.push(key) > 990) await store.delete(key);
  assert.deepEqual(listed, keys);
}
