/** The URLs and settings of a store. No test here sends a request. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { type StorePlace, openStore } from "../../../src/base/objects/open-store.ts";
import { s3AddressOf } from "../../../src/base/objects/s3-address.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { refusal } from "../../support/checks.ts";

const clock = new SystemClock();
const url = "s3://backups/shop";

test("all spellings of a place give one name, which names the same place", () => {
  for (const spellings of [
    [url, "S3://backups/shop/", ` "${url}"\r`],
    ["s3://backups", "s3://backups/"],
    ["s3://backups/a b+é@x/100%25", new URL("s3://backups/a b+é@x/100%25").href],
    [resolve("an archive"), "./an archive/", pathToFileURL("an archive").href],
  ])
    for (const given of spellings) {
      const store = openStore({ url: given }, clock, { AWS_ENDPOINT_URL: "http://127.0.0.1:9000" });
      assert.equal(store.name, spellings[0]);
    }
});

test("the address follows from the settings, then the variables, then AWS's defaults", () => {
  const regions = { AWS_REGION: "eu-west-1", AWS_DEFAULT_REGION: "eu-west-2" };
  const endpoints = { AWS_ENDPOINT_URL_S3: "http://a.test/", AWS_ENDPOINT_URL: "http://b.test" };
  for (const [place, variables, expected] of [
    [{}, {}, "https://backups.s3.us-east-1.amazonaws.com"],
    [{}, regions, "https://backups.s3.eu-west-1.amazonaws.com"],
    [{}, { ...regions, AWS_REGION: "" }, "https://backups.s3.eu-west-2.amazonaws.com"],
    [{ region: "cn-north-1" }, regions, "https://backups.s3.cn-north-1.amazonaws.com.cn"],
    [{ url: "s3://my.backups" }, {}, "https://s3.us-east-1.amazonaws.com/my.backups"],
    [{}, endpoints, "http://a.test/backups"],
    [{}, { ...endpoints, AWS_ENDPOINT_URL_S3: "" }, "http://b.test/backups"],
    [{ endpoint: "https://c.test:9000/v1/s3/" }, endpoints, "https://c.test:9000/v1/s3/backups"],
  ] as const)
    assert.equal(s3AddressOf({ url, ...place }, variables).bucketUrl, expected);
});

test("a bad place is refused with its cause, and without its keys", async () => {
  const cases: [Partial<StorePlace>, RegExp][] = [
    [{ url: "s3://id:SECRET@backups/shop" }, /must not contain keys; set AWS_ACCESS_KEY_ID/],
    [{ url: "s3://id:SECRET/SECRET@backups" }, /must not contain keys/],
    [{ url: "s3://id:SECRET/shop" }, /must be s3:\/\/BUCKET/],
    [{ url: "s3://backups?key=SECRET" }, /must not contain \?/],
    [{ url: "https://id:SECRET@a.test/x" }, /or a directory/],
    [{ url: "gs://backups" }, /"gs:\/\/backups" must be s3:/],
    [{ url: "s3:/backups" }, /"s3:\/backups" must be s3:/],
    [{ url: "s3//backups" }, /must be s3:/],
    [{ url: "s3://" }, /must be s3:/],
    [{ url: "s3://localhost:9000/backups" }, /9000.*belong in the endpoint/],
    [{ url: "s3://backups/%2e%2e/other" }, /a folder "\." or "\.\."/],
    [{ url: "s3://backups//shop" }, /must not contain "\/\/"/],
    [{ url: "s3://backups/100%" }, /write % as %25/],
    [{ url: "s3://undefined/shop" }, /variable that is unset/],
    [{ url: `s3://backups/${"é".repeat(451)}` }, /more than 900 bytes/],
    [{ url: "" }, /must be a path/],
    [{ url: "backups/shop", region: "auto" }, /is a directory, but its setting "region"/],
    [{ endpoint: "localhost:9000" }, /endpoint "localhost:9000" must be an https:/],
    [{ endpoint: "" }, /endpoint "" must be/],
    [{ endpoint: "http://id:SECRET@a.test" }, /endpoint must not contain keys/],
    [{ region: "EU (Ireland)" }, /region "EU \(Ireland\)" must be a name/],
    [{ credentialsFile: "[default]\naws_secret_access_key=SECRET" }, /credentials file contains/],
  ];
  for (const [place, expected] of cases) {
    const error = await refusal(() => openStore({ url, ...place }, clock, {}));
    assert.equal(error.code, "BADCONFIG");
    assert.match(error.message, expected);
    assert.doesNotMatch(error.message, /\bSECRET\b/);
  }
  assert.throws(() => s3AddressOf({ url }, { AWS_ENDPOINT_URL: "x" }), /AWS_ENDPOINT_URL "x"/);
});
