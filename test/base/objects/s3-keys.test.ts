/** The sources of S3 keys, and their renewal. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inspect } from "node:util";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { limits } from "../../../src/base/limits.ts";
import { S3Keys } from "../../../src/base/objects/s3-keys.ts";
import type {
  StoreCredentials,
  StorePlace,
  Variables,
} from "../../../src/base/objects/store-place.ts";
import { refusal } from "../../support/checks.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

/** Replaces the home directory, so that no test reads the user's keys. */
class Home extends TemporaryDirectory {
  readonly clock = new SimulatedClock();
  readonly #variable = process.platform === "win32" ? "USERPROFILE" : "HOME";
  readonly #real = process.env[this.#variable];

  constructor() {
    super();
    process.env[this.#variable] = this.path;
    mkdirSync(join(this.path, ".aws"));
  }

  write(name: string, content: string | Buffer): string {
    writeFileSync(join(this.path, name), content);
    return join(this.path, name);
  }

  keys(place: Partial<StorePlace>, variables: Variables = {}): S3Keys {
    return new S3Keys({ url: "s3://backups", ...place }, variables, this.clock);
  }

  override [Symbol.dispose](): void {
    if (this.#real === undefined) delete process.env[this.#variable];
    else process.env[this.#variable] = this.#real;
    super[Symbol.dispose]();
  }
}

const pair = (accessKeyId: string): StoreCredentials => ({ accessKeyId, secretAccessKey: "hush" });
const ini = (id: string): string =>
  `[default]\naws_access_key_id=${id}\naws_secret_access_key=hush\n`;
const idOf = async (keys: S3Keys): Promise<string> => (await keys.current()).accessKeyId;

test("keys come from the function, the given file, the variables, or AWS's file", async () => {
  using home = new Home();
  home.write(".aws/credentials", ini("home"));
  const credentialsFile = home.write("given", ini("given"));
  const shared = { AWS_SHARED_CREDENTIALS_FILE: home.write("shared", ini("shared")) };
  const all = { ...shared, AWS_ACCESS_KEY_ID: "variable\r", AWS_SECRET_ACCESS_KEY: "hush" };
  const sources = [
    home.keys({ credentials: () => pair("function"), credentialsFile }, all),
    home.keys({ credentialsFile }, all),
    home.keys({}, all),
    home.keys({}, { ...shared, AWS_ACCESS_KEY_ID: "" }),
    home.keys({}),
  ];
  assert.equal(
    (await Promise.all(sources.map(idOf))).join(),
    "function,given,variable,shared,home",
  );
});

test("a file may have profiles, comments, a byte-order mark and CRLF", async () => {
  using home = new Home();
  const text = `\ufeff[ shop ] ; ours\r\nAWS_ACCESS_KEY_ID = id # new\r\n#aws_access_key_id = old\r\naws_secret_access_key = "a/b#c"\r\naws_session_token=t==\r\n${ini("other")}`;
  const credentialsFile = home.write("keys", text);
  const keys = await home.keys({ credentialsFile }, { AWS_PROFILE: "shop" }).current();
  assert.deepEqual(
    [keys.accessKeyId, keys.secretAccessKey, keys.sessionToken],
    ["id", "a/b#c", "t=="],
  );
});

test("a file is read again after a while, and at once after a refusal", async () => {
  using home = new Home();
  const keys = home.keys({ credentialsFile: home.write("keys", ini("first")) });
  const first = await keys.current();
  home.write("keys", ini("second"));
  assert.equal(await keys.maybeRenew(first), true);
  assert.equal(await keys.maybeRenew(await keys.current()), false);
  home.write("keys", ini("third"));
  assert.equal(await idOf(keys), "second");
  home.clock.advance(limits.storeKeysRenewMs);
  assert.equal(await idOf(keys), "third");
});

test("the function is called once, and again shortly before its keys expire", async () => {
  using home = new Home();
  let count = 0;
  const keys = home.keys({
    credentials: () => ({
      ...pair(`${++count}`),
      expiration: new Date(home.clock.wallMs() + 900_000),
    }),
  });
  assert.deepEqual(await Promise.all([idOf(keys), idOf(keys)]), ["1", "1"]);
  home.clock.advance(900_000 - limits.storeKeysRenewMs - 1);
  assert.equal(await idOf(keys), "1");
  home.clock.advance(1);
  assert.equal(await idOf(keys), "2");
});

test("a function that hangs or throws fails one call, and is called again", async () => {
  using home = new Home();
  let answer = new Promise<StoreCredentials>(() => {});
  const keys = home.keys({ credentials: () => answer });
  const silent = { code: "NOCONNECTION", message: "credentials() has not answered for 30 s" };
  await home.clock.drive(assert.rejects(keys.current(), silent));
  answer = Promise.reject(new Error("sealed"));
  await assert.rejects(keys.current(), {
    code: "NOCONNECTION",
    message: "credentials() failed: sealed",
  });
  answer = Promise.resolve(pair("id"));
  assert.equal(await idOf(keys), "id");
});

test("missing and malformed keys are refused without showing them", async () => {
  using home = new Home();
  const file = (credentialsFile: string): S3Keys => home.keys({ credentialsFile });
  const given = (value: unknown): S3Keys =>
    home.keys({ credentials: () => value as StoreCredentials });
  for (const [keys, expected] of [
    [home.keys({}), /no keys were found; set AWS_ACCESS_KEY_ID .*credentials does not exist/],
    [home.keys({}, { AWS_ACCESS_KEY_ID: "id" }), /AWS_SECRET_ACCESS_KEY is missing/],
    [file(join(home.path, "none")), /none does not exist/],
    [file(home.path), /must be a file/],
    [file(home.write("plain", "id:hush")), /has no section "\[default\]"/],
    [file(home.write("wide", Buffer.from(ini("id"), "utf16le"))), /UTF-16/],
    [given(undefined), /accessKeyId is missing from credentials\(\)/],
    [given({ ...pair("id"), sessionToken: "hush\nhush" }), /sessionToken .* ASCII/],
    [given({ ...pair("id"), expiration: "soon" }), /expiration .* valid Date/],
  ] as const) {
    const error = await refusal(keys.current());
    assert.equal(error.code, "BADCONFIG");
    assert.match(error.message, expected);
    assert.doesNotMatch(inspect(error), /hush/);
  }
});
