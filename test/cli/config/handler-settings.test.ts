/** Invalid handler settings are reported with their line number, and no secret is shown. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { problems } from "./configuration-fixture.ts";

const kind = (...lines: string[]): string =>
  ["sessions:\n  job:", "number: 1", ...lines].join("\n    ");
const plain = "handler: http://127.0.0.1/";
const secure = "handler: https://127.0.0.1/";

const cases: readonly [file: string, content: string, problem: RegExp][] = [
  [kind("handler: localhost:3000"), "", /:4: handler of the kind "job" .* http:\/\/ or https/],
  [kind("handler: http://me:SECRET@127.0.0.1/"), "", /:4: .* without a user or a password/],
  [kind("handler:"), "", /handler of the kind "job" is empty/],
  [kind("timeout: 5s"), "", /:4: timeout of the kind "job" requires handler: URL/],
  [kind(plain, "concurrency: 0"), "", /:5: concurrency .* is "0"; .* from 1 to 1,024/],
  [kind(plain, "secret-file: other"), "", /:5: other does not exist/],
  [kind(plain, "secret-file: whsec_SECRET"), "", /:5: secret-file is set to the secret itself/],
  [kind(plain, "secret-file: f"), "\n", /:5: f is empty/],
  [
    kind(plain, "secret-file: f"),
    "whsec_SECRETAA",
    /:5: f line 1 must be whsec_ followed by 24 to 64/,
  ],
  [kind(plain, "headers-file: f"), "A: b\nBearer SECRET", /:5: f line 2 must be NAME: VALUE/],
  [kind(plain, "headers-file: f"), "A: b\na: SECRET", /line 2 repeats the header a/],
  [kind(plain, "headers-file: f"), "Content-Length: 1", /which is reserved for Truba/],
  [kind(plain, "ca: f"), "", /:5: ca of the kind "job" requires a handler with https/],
  [kind(secure, "cert: f"), "", /:5: cert of the kind "job" requires key/],
  [kind(secure, "ca: f"), "SECRET", /:5: f contains no PEM data/],
  ["queues: [mails]", "", /:1: queues must map each queue's name to its handler/],
  ["queues:\n  mails:\n    timeout: 5s", "", /the queue "mails" must have handler: URL/],
  [`queues:\n  a b:\n    ${plain}`, "", /:2: the name of a queue is "a b"/],
];

suite("handler settings", () => {
  for (const [file, f, problem] of cases) {
    test(`rejects invalid handler settings with the message ${problem.source}`, () => {
      const [found = "", ...more] = problems({ file, others: { f } });
      assert.match(found, problem);
      assert.doesNotMatch(found, /SECRET/);
      assert.deepEqual(more, []);
    });
  }
});
