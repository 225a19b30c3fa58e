/** What the examples in docstrings refer to: a database in memory, with one of everything. */
import { must } from "../../../src/base/assert.ts";
import { json, open, queue, records, session, VirtualClock, workflow } from "../../../src/index.ts";
import type {
  Listening,
  SqlTransaction,
  WorkflowContext,
  WorkflowDefinition,
} from "../../../src/index.ts";

const emailQueue = queue("emails", { schema: json<{ to: string }>(), result: json(), lease: "1h" });
const checkout = session("checkout", { record: json<{ step: string }>(), silence: "1h" });
const order = workflow("order", {
  input: json<{ sku: string }>(),
  signals: { approved: json<{ by: string }>(), declined: json<string>() },
});
const shipment = workflow("shipment", { input: json<{ sku: string }>() });

type OrderContext =
  typeof order extends WorkflowDefinition<infer Types> ? WorkflowContext<Types> : never;

/** Values that are costly to create. Examples that use them are only compiled. */
export interface Absent {
  readonly client: SqlTransaction & { query(text: string): Promise<unknown> };
  readonly listening: Listening;
  readonly newToken: () => Promise<string>;
}

/** Each property is a variable in the examples. */
export async function openScene() {
  const db = await open({ memory: true, partitions: 1, sessions: [checkout] });
  const emails = db.queue(emailQueue);
  const checkouts = db.sessions(checkout);
  const orders = db.workflows(order);
  const board = db.document("board");
  const idle = db.queue("idle");
  await Promise.all([emails.create(), idle.create(), board.put({ cards: [] })]);
  await Promise.all([
    emails.push({ to: "ann" }),
    emails.schedules.create("digest", { to: "ann" }, { cron: "@yearly" }),
    orders.start({ sku: "pear" }, { id: "order-7" }),
    db.queue("default").push("hello"),
    db.records().set("greeting", "hello"),
    db.records().set("settings", { theme: "dark" }),
  ]);
  return {
    clock: new VirtualClock(),
    db,
    emailQueue,
    emails,
    checkout,
    checkouts,
    order,
    orders,
    shipment,
    board,
    task: must(await emails.pop()),
    pushed: await emails.push({ to: "bob" }),
    worker: idle.work(() => {}),
    consumer: db.queue("default").consume(),
    session: await checkouts.new(),
    sessionId: await checkouts.start(),
    stock: db.records(records({ schema: json<number>() })),
    subscription: board.subscribe(),
    // The application's own functions.
    send: async (email: { to: string }, _options?: { signal: AbortSignal }) => email.to,
    charge: async (key: string) => `payment ${key}`,
    refund: async (payment: string) => `refund of ${payment}`,
    newCode: (ctx: OrderContext) => ctx.sleep("1d"),

    /** Runs `code` as the workflow of an approved order, to its end. */
    async inWorkflow(code: (ctx: OrderContext) => Promise<unknown>): Promise<void> {
      await orders.signal("order-7", "approved", { by: "ann" });
      orders.ask("order-7", "status").catch(() => {});
      orders.work(code);
      emails.work(() => "sent");
      db.workflows(shipment).work(async () => "parcel");
      await orders.result("order-7");
    },
    [Symbol.asyncDispose]: () => db.close(),
  };
}
