/** An in-memory node that uses a real configuration to deliver to the test's HTTP server. */
import assert from "node:assert/strict";
import * as http from "node:http";
import * as https from "node:https";
import { text } from "node:stream/consumers";
import { bytes as asBytes } from "../../src/client/definitions.ts";
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { present } from "../../src/base/present.ts";
import { SystemRandom } from "../../src/base/system-random.ts";
import { NodeDeliveries } from "../../src/cli/node-deliveries.ts";
import { Truba } from "../../src/client/truba.ts";
import { LocalChannel } from "../../src/node/local-channel.ts";
import { load } from "../cli/config/configuration-fixture.ts";
import { eventually } from "../support/checks.ts";
import { engineLog } from "../support/engine.ts";
import { listenLocally } from "../support/resources.ts";
import { type GatewayChoice, TestedNode } from "../support/tested-node.ts";

/** A request that waits for the test to respond. */
export interface Received {
  readonly headers: Record<string, string>;
  readonly body: string;
  readonly data: { session: string; epoch: number; attempt: number } & Record<string, unknown>;
  readonly response: http.ServerResponse;
  answer(next: object): void;
}

interface WorldOptions extends GatewayChoice {
  readonly maxLevel?: number;
  /** Settings of the kind `job`, in addition to its number and handler. */
  readonly kind?: Readonly<Record<string, string | number>>;
  /** Handler settings of the queue `mails`. */
  readonly queue?: Readonly<Record<string, string | number>>;
  readonly files?: Readonly<Record<string, string>>;
  readonly tls?: https.ServerOptions;
}

/** The kind `job` and the queue `mails` have the same handler. */
export async function deliveryWorld({
  kind,
  queue,
  files = {},
  tls,
  gateway,
  maxLevel,
}: WorldOptions = {}) {
  const inbox: Received[] = [];
  const receive = (request: http.IncomingMessage, response: http.ServerResponse): void =>
    void text(request).then(
      (body) => {
        const { data } = JSON.parse(body) as Pick<Received, "data">;
        const headers = request.headers as Record<string, string>;
        inbox.push({
          headers,
          body,
          data,
          response,
          answer: (next) => response.end(JSON.stringify(next)),
        });
      },
      () => {},
    );
  const server = tls === undefined ? http.createServer(receive) : https.createServer(tls, receive);
  const port = await listenLocally(server);
  const common = {
    handler: `${tls === undefined ? "http" : "https"}://127.0.0.1:${port}/`,
    delay: 0,
  };
  const settings = {
    sessions: { job: { number: 1, ...common, ...kind } },
    queues: { mails: { ...common, ...queue } },
  };
  const { sections, problems } = load({ file: JSON.stringify(settings), others: files });
  assert.deepEqual(problems, []);
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, line: string) => void warnings.push(line) };
  const world = { clock: new SystemClock(), random: new SystemRandom(), logger };
  const kinds = sections.sessions;
  const setup = {
    partitions: undefined,
    kinds,
    log: engineLog(),
    gateway,
    ...present({ maxLevel }),
  };
  const tested = await TestedNode.open({ ...world, ...setup });
  const { node } = tested;
  const deliveries = new NodeDeliveries(node, world, sections.handlers);
  deliveries.run();
  const channel = new LocalChannel(node, world.clock, () => tested.stop());
  const db = new Truba(channel, world);
  const jobs = db.sessions("job", { record: asBytes() });
  return {
    host: tested.host,
    db,
    channel,
    jobs,
    deliveries,
    server,
    port,
    inbox,
    warnings,
    async next(): Promise<Received> {
      await eventually(
        () => inbox.length > 0,
        () => "no request came",
      );
      return must(inbox.shift());
    },
    finished: () =>
      eventually(
        async () => (await jobs.list()).length === 0,
        () => "sessions are left",
      ),
    /** Waits until the session has this state. */
    async seen(id: string, state: string) {
      await eventually(
        async () => (await jobs.get(id)).state === state,
        () => `it is not ${state}`,
      );
      return jobs.get(id);
    },
    async [Symbol.asyncDispose]() {
      await deliveries.stop(0);
      await db.close();
      server.closeAllConnections();
      server.close();
    },
  };
}
