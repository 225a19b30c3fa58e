/** The three transports to a real node: in process, RESP and HTTP. */
import { after, before } from "node:test";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { present } from "../../src/base/present.ts";
import { SystemRandom } from "../../src/base/system-random.ts";
import { connect as connectHttp } from "../../src/client/http/connect-http.ts";
import { connect } from "../../src/embedded/connect.ts";
import type { QueueDefinition, SessionDefinition } from "../../src/client/definitions.ts";
import { Truba, type TrubaOptions } from "../../src/client/truba.ts";
import { LocalChannel } from "../../src/node/local-channel.ts";
import { open } from "../support/engine.ts";
import { type GatewayChoice, isGatewayRun } from "../support/tested-node.ts";
import { TestNode } from "./test-node.ts";

export type Way = "in process" | "over RESP" | "over HTTP";

export const ways: readonly Way[] = ["in process", "over RESP", "over HTTP"];

export interface World extends AsyncDisposable {
  readonly db: Truba;
  /** Returns a second client of the same database. In process, it returns the same client. */
  other(): Promise<Truba>;
}

export interface WorldOptions extends TrubaOptions, GatewayChoice {
  readonly sessions?: readonly SessionDefinition<never, unknown>[];
  /** Without it, a database in process has the default of `open`, and a `TestNode` has four. */
  readonly partitions?: number;
}

/** Opens an empty database on the given transport. */
export async function world(way: Way, options: WorldOptions = {}): Promise<World> {
  const { sessions = [], gateway = isGatewayRun, partitions, ...rest } = options;
  if (way === "in process" && !gateway) {
    const db = await open({ memory: true, sessions, partitions, ...rest });
    // The timers of an in-memory database do not keep the process alive.
    const alive = setInterval(() => {}, 1_000);
    return {
      db,
      other: () => Promise.resolve(db),
      async [Symbol.asyncDispose]() {
        clearInterval(alive);
        await db.close();
      },
    };
  }
  const node = await TestNode.start({ sessions, gateway, ...present({ partitions }) });
  const clients: Truba[] = [];
  const client = async (): Promise<Truba> => {
    if (way === "in process" && clients[0] !== undefined) return clients[0];
    const made = await clientOf(node, way, rest);
    clients.push(made);
    return made;
  };
  return {
    db: await client(),
    other: client,
    async [Symbol.asyncDispose]() {
      for (const made of clients) await made.close();
      await node.stop();
    },
  };
}

/** Connects to a running node. In process, it uses the same channel as HTTP handlers do. */
export async function clientOf(
  node: TestNode,
  way: Way,
  options: TrubaOptions = {},
): Promise<Truba> {
  if (way === "over RESP") return connect(node.address, options);
  if (way === "over HTTP") return connectHttp(await node.httpUrl(), options);
  const clock = new SystemClock();
  const channel = new LocalChannel(node.node, clock, () => Promise.resolve());
  return new Truba(channel, { clock, random: new SystemRandom() }, options);
}

/** One database for the tests of the enclosing suite. */
export function suiteWorld(way: Way, options?: WorldOptions) {
  let here: World;
  let queues = 0;
  before(async () => {
    here = await world(way, options);
  });
  after(() => here[Symbol.asyncDispose]());
  return {
    get db() {
      return here.db;
    },
    other: () => here.other(),
    /** Creates a queue under a name that no other test uses. */
    async queue<In, Out>(definition: QueueDefinition<In, Out>) {
      const made = here.db.queue({ ...definition, name: `${definition.name}-${++queues}` });
      await made.create();
      return made;
    },
  };
}

/** The counts of an empty queue. */
export const noTasks = { waiting: 0, delayed: 0, leased: 0, dead: 0 };
