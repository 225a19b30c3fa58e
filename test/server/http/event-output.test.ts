import assert from "node:assert/strict";
import { type Server, createServer } from "node:http";
import { after, before, suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import type { Address } from "../../../src/base/network/network.ts";
import { ResponseEvents } from "../../../src/server/http/event-output.ts";
import { UnreadAnswers } from "../../../src/server/unread-answers.ts";
import { until } from "../../support/checks.ts";
import { listenLocally } from "../../support/resources.ts";
import { EventReader } from "./event-reader.ts";

const soon = (holds: () => boolean) => until(holds, String(holds), 1_500);

suite("HTTP: event stream timers", () => {
  const clock = new SimulatedClock();
  const unread = new UnreadAnswers(clock, silentLogger);
  let server: Server;
  let address: Address;
  let output: ResponseEvents | undefined;
  let closed = false;
  before(async () => {
    server = createServer((_request, response) => {
      output = new ResponseEvents(response, { clock, unread }, () => {
        response.writeHead(200, { "content-type": "text/event-stream" });
      });
      output.onClosed(() => {
        closed = true;
      });
      output.send("first", { line: "a\nb" });
    });
    address = { host: "127.0.0.1", port: await listenLocally(server) };
  });
  after(() => {
    server.closeAllConnections();
    server.close();
  });

  test("an event stream sends a keep-alive every 15 s and escapes line breaks in values", async () => {
    const reader = await EventReader.open(address, "/");
    assert.deepEqual(await reader.next(), { event: "first", data: { line: "a\nb" } });
    for (let i = 1; i <= 3; i++) {
      clock.advance(limits.eventKeepAliveMs);
      await soon(() => reader.comments === i);
    }
    reader.close();
    await soon(() => closed);
    assert.equal(clock.timerCount, 0, "a closed stream leaves no timer");
  });

  test("an event stream is closed after its client has read nothing for a minute", async () => {
    closed = false;
    const reader = await EventReader.open(address, "/");
    await reader.next();
    reader.pause();
    const stream = must(output);
    const value = "x".repeat(1_000_000);
    for (let i = 0; i < 16; i++) stream.send("large", value);
    assert.equal(stream.full, true);
    for (let ms = 0; ms < limits.eventStallMaxMs; ms += limits.eventKeepAliveMs)
      clock.advance(limits.eventKeepAliveMs);
    await sleep(30);
    assert.equal(closed, false);
    clock.advance(limits.eventKeepAliveMs);
    await soon(() => closed);
    reader.close();
  });

  test("an event stream stays open if its client resumes reading in time", async () => {
    closed = false;
    const reader = await EventReader.open(address, "/");
    await reader.next();
    const stream = must(output);
    let drained = 0;
    stream.onDrained(() => {
      drained++;
    });
    reader.pause();
    const value = "x".repeat(1_000_000);
    for (let i = 0; i < 16; i++) stream.send("large", value);
    clock.advance(limits.eventKeepAliveMs * 3);
    reader.resume();
    for (let i = 0; i < 16; i++) assert.equal((await reader.next()).event, "large");
    await soon(() => drained > 0);
    assert.equal(stream.full, false);
    clock.advance(limits.eventStallMaxMs * 2);
    await soon(() => reader.comments > 0);
    assert.equal(closed, false);
    reader.close();
    await soon(() => closed);
  });
});
