/** Detection of a connection's protocol from its first bytes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { limits } from "../../../src/base/limits.ts";
import { protocolOf } from "../../../src/protocol/resp/first-bytes.ts";
import type { ClientProtocol } from "../../../src/protocol/resp/first-bytes.ts";

const latin1 = (text: string) => Buffer.from(text, "latin1");

/** Feeds the bytes one at a time, as a server might get them, and returns the first decision. */
function decidedBy(bytes: Uint8Array): ClientProtocol {
  for (let length = 0; length <= bytes.length; length++) {
    const protocol = protocolOf(bytes.subarray(0, length));
    if (protocol !== "more") return protocol;
  }
  return "more";
}

const key = "00000000-0000-4000-8000-000000000001";

const verdicts: readonly (readonly [string, ClientProtocol])[] = [
  ["*1\r\n$4\r\nPING\r\n", "resp"],
  ["*", "resp"],
  ["\x16\x03\x01", "tls"],
  ["PEER 1 cluster node\n", "peer"],
  ["PEER 2 cluster node\n", "line"],
  ["PEER 1\n", "line"],
  ["peer 1 x\n", "line"],
  // Commands that Redis clients and health checks use to test a connection
  ["PING\r\n", "inline"],
  ["ping\r\n", "inline"],
  ["PING hello\r\n", "inline"],
  ["INFO server\r\n", "inline"],
  ["QUIT\r\n", "inline"],
  ["ECHO x\r\n", "inline"],
  ["HELLO 3\r\n", "inline"],
  ["COMMAND\r\n", "inline"],
  ["CLIENT LIST\r\n", "inline"],
  ["PING\n", "line"],
  ["INFO\n", "line"],
  ["PING\rx\n", "line"],
  ["PING \r \n", "line"],
  ["PINGS\r\n", "line"],
  ["COMMANDS\r\n", "line"],
  // The line protocol
  [`GET ${key}\n`, "line"],
  [`GET ${key}\r\n`, "line"],
  [`SET ${key} PING\r\n`, "line"],
  [`DELETE ${key}\n`, "line"],
  ["HEARTBEAT\r\n", "line"],
  ["REQUEST 1 SET a b\n", "line"],
  ["\r\n", "line"],
  ["\n", "line"],
  [" PING\r\n", "line"],
  ["get /\n", "line"],
  ["POST\n", "line"],
  ["\0\xff", "line"],
  // Browsers
  ["GET /index.html HTTP/1.1\r\nHost: x\r\n\r\n", "http"],
  ["POST /v1 HTTP/1.1\r\n", "http"],
  ["PUT /x HTTP/1.1\r\n", "http"],
  ["DELETE /x HTTP/1.1\r\n", "http"],
  ["HEAD / HTTP/1.1\r\n", "http"],
  ["PATCH / HTTP/1.1\r\n", "http"],
  ["OPTIONS * HTTP/1.1\r\n", "http"],
  ["CONNECT x:1 HTTP/1.1\r\n", "http"],
  ["PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "http"],
  ["Host: 127.0.0.1\r\n", "http"],
  // Too few bytes to decide
  ["", "more"],
  ["G", "more"],
  ["GET ", "more"],
  ["P", "more"],
  ["PEER 1", "more"],
  ["PING", "more"],
  ["PING\r", "more"],
  ["ECHO some text", "more"],
];

suite("protocol detection", () => {
  for (const [text, protocol] of verdicts) {
    test(`protocol detection returns "${protocol}" for ${JSON.stringify(text)}`, () => {
      assert.equal(protocolOf(latin1(text)), protocol);
      assert.equal(decidedBy(latin1(text)), protocol, "byte by byte");
    });
  }

  test("the line protocol is detected before the end of the line arrives", () => {
    assert.equal(protocolOf(latin1(`SET ${key} ${"x".repeat(100)}`)), "line");
    assert.equal(decidedBy(latin1("GET 0")), "line");
  });

  test("P8: a long first line without a line ending is treated as the line protocol", () => {
    const filler = "x".repeat(limits.firstBytesMaxBytes - 6);
    assert.equal(protocolOf(latin1(`PING ${filler}`)), "more");
    assert.equal(protocolOf(latin1(`PING ${filler}x`)), "line");
    assert.equal(protocolOf(latin1(`PING ${filler}${filler}${filler}\r\n`)), "line");
  });

  test("the detected protocol does not depend on how the bytes are split", async () => {
    const start = fc.constantFrom(
      "",
      "PING",
      "GET ",
      "PEER 1 ",
      "Host",
      "ECHO a",
      "POS",
      "\r",
      "*",
    );
    await fc.assert(
      fc.property(start, fc.uint8Array({ maxLength: 1_100 }), (text, rest) => {
        const bytes = Buffer.concat([latin1(text), rest]);
        const whole = protocolOf(bytes);
        assert.equal(decidedBy(bytes), whole);
        if (bytes.includes(0x0a) || bytes.length >= limits.firstBytesMaxBytes) {
          assert.notEqual(whole, "more");
        }
      }),
      { numRuns: 500 },
    );
  });
});
