/** The three ways to a real node: in this process, over RESP and over HTTP. */
import { after, before } from "node:test";
import { connect as connectHttp } from "../../src/client/connect-http.ts";
import { connect } from "../../src/client/connect.ts";
import type { QueueDefinition, SessionDefinition } from "../../src/client/definitions.ts";
import type { Truba, TrubaOptions } from "../../src/client/truba.ts";
import { open } from "../engine.ts";
import { TestNode } from "./test-node.ts";

export type Way = "in process" | "over RESP" | "over HTTP";

export const ways: readonly Way[] = ["in process", "over RESP", "over HTTP"];

export interface World extends AsyncDisposable {
  readonly db: Truba;
  /** A second client of the same database; in process there is but one. */
  other(): Promise<Truba>;
}

export interface WorldOptions extends TrubaOptions {
  readonly sessions?: readonly SessionDefinition<never, unknown>[];
}

/** An empty database, reached in one of the ways. */
export async function world(way: Way, options: WorldOptions = {}): Promise<World> {
  const { sessions = [], ...rest } = options;
  if (way === "in process") {
    const db = await open({ memory: true, sessions, ...rest });
    // The timers of a database in memory do not keep the process alive.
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
  const node = await TestNode.start({ sessions });
  const clients: Truba[] = [];
  const client = async (): Promise<Truba> => {
    const made =
      way === "over RESP"
        ? await connect(node.address, rest)
        : await connectHttp(await node.httpUrl(), rest);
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
