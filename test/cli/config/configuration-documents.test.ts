/** Document settings: peers from a flag, a variable or the file, and the `documents` section. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { parsePeerAddress } from "../../../src/cli/config/peer-addresses.ts";
import { load, problems, refuses } from "./configuration-fixture.ts";

const peersOf = (given: Parameters<typeof load>[0]): readonly string[] | undefined =>
  load(given).values?.documentPeers?.map(({ text }) => text);

suite("documents in the configuration", () => {
  test("--document-peers overrides the environment variable, which overrides the file", () => {
    const file = "documents:\n  peers:\n    - a:1\n    - 10.0.0.2:8080/d/notes\n";
    assert.deepEqual(peersOf({ file }), ["a:1", "10.0.0.2:8080/d/notes"]);
    assert.equal(load({ file }).sources.get("documentPeers"), "truba.yaml:2");
    const environment = { TRUBA_DOCUMENT_PEERS: "b:2, c:3" };
    assert.deepEqual(peersOf({ file, environment }), ["b:2", "c:3"]);
    const flags = { documentPeers: "wss://d.example:4" };
    assert.deepEqual(peersOf({ file, environment, flags }), ["wss://d.example:4"]);
  });

  test("a peer address is HOST:PORT with an optional document and an optional TLS scheme", () => {
    const text = "10.0.0.2:8080";
    const plain = { host: "10.0.0.2", port: 8080, tls: false, document: "default" };
    assert.deepEqual(parsePeerAddress(text), { ...plain, text });
    assert.deepEqual(parsePeerAddress("http://10.0.0.2:8080/"), {
      ...plain,
      text: "http://10.0.0.2:8080/",
    });
    for (const scheme of ["wss", "https"])
      assert.equal(parsePeerAddress(`${scheme}://node-2.example:443`)?.tls, true);
    assert.equal(parsePeerAddress("[::1]:8081/d/a.b~c")?.document, "a.b~c");
    for (const wrong of [
      "a",
      "a:0",
      "a:1/x",
      "a:1/d/",
      "a:1/d/b%20",
      "ftp://a:1",
      "a:1/d/b/ws",
      "",
    ])
      assert.equal(parsePeerAddress(wrong), undefined, wrong);
  });

  test("reports an invalid peer with its line, and rejects a duplicate peer", () => {
    const found = problems({ file: "documents:\n  peers:\n    - a:1\n    - b\n    - {c: 1}\n" });
    assert.match(found[0] ?? "", /^truba\.yaml:4: an item of peers is "b"; it must be HOST:PORT/);
    assert.match(found[1] ?? "", /^truba\.yaml:5: an item of peers is a map; it must be HOST:PORT/);
    refuses(
      { flags: { documentPeers: "a:1,a:1" } },
      /^--document-peers: document-peers is "a:1,a:1"; it must be 1 to 256 distinct peers, separated by commas/,
    );
    assert.deepEqual(peersOf({ file: "documents:\n  peers: a:1, b:2\n" }), ["a:1", "b:2"]);
  });

  test("a document option may use its full name outside the section, but not both forms", () => {
    assert.deepEqual(peersOf({ file: "document-peers: a:1\n" }), ["a:1"]);
    assert.deepEqual(problems({ file: "document-peers: a:1\ndocuments: {peers: [b:2]}\n" }), [
      "truba.yaml:2: peers is already set at truba.yaml:1 under another name",
    ]);
    const environment = { TRUBA_DOCUMENT_HISTORY_DAYS: "7" };
    assert.equal(load({ file: days("30"), environment }).values?.documentHistoryDays, 7);
  });

  test("history-days accepts whole days from 1 to 36,500", () => {
    assert.equal(load({ file: days("30") }).values?.documentHistoryDays, 30);
    assert.equal(load({ file: days("90d") }).values?.documentHistoryDays, 90);
    for (const wrong of ["0", "1.5", "36501", "always"])
      refuses({ file: days(wrong) }, /^truba\.yaml:2: history-days .* must be .*36,?500/);
  });

  test("an empty documents section is ignored, and invalid settings in it are reported", () => {
    for (const file of ["documents:\n", "documents: {}", "documents: {peers: []}"])
      assert.equal(load({ file }).values?.documentPeers, undefined);
    assert.deepEqual(problems({ file: "documents:\n  peer: a:1\n  peer-token-file: ''\n" }), [
      'truba.yaml:2: documents has no setting "peer"; did you mean peers?',
      "truba.yaml:3: peer-token-file is empty; it must be a path of 1 to 4,096 bytes",
    ]);
    refuses({ file: "documents: [a]" }, /documents must consist of NAME: VALUE lines/);
  });

  test("the peer secret is read from its own file and never appears in an error", () => {
    const file = "documents:\n  peer-token-file: /secret\n";
    const missing = problems({ file });
    assert.deepEqual(missing, ["truba.yaml:2: /secret does not exist"]);
    assert.equal(load({ file, others: { "/secret": "abc123\n" } }).peerToken, "abc123");
    const found = problems({ file, others: { "/secret": "two words" } });
    assert.match(found[0] ?? "", /^truba\.yaml:2: \/secret must contain only the token's secret/);
    assert.doesNotMatch(found.join(), /two words/);
  });
});

function days(text: string): string {
  return `documents:\n  history-days: ${text}\n`;
}
