/**
 * A program that only has to compile. It checks the types that workflows infer and the uses that
 * they reject. It is a string, so that it can be checked against both the source and the built
 * declarations.
 */
export const typedUsage = `
import { type Json, json, open, queue, workflow, type WorkflowContext } from "truba";
import * as z from "zod";

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
/** Compiles only for exactly this type: not for a narrower one, and not for any. */
declare function typeOf<Value>(value: Value): { is<Wanted>(same: Same<Value, Wanted>): void };

const db = await open({ memory: true });
const shipping = workflow("shipping", { input: json<{ sku: string }>(), result: json<number>() });
const order = workflow("order", {
  input: z.object({ sku: z.string(), count: z.number().default(1) }),
  signals: { approved: z.object({ by: z.string() }), paid: json<number>(), nudged: z.void() },
  result: z.enum(["shipped", "expired"]),
});
const orders = db.workflows(order);

orders.work(async (ctx, input) => {
  typeOf(input).is<{ sku: string; count: number }>(true);
  typeOf(await ctx.step("date", () => new Date())).is<string>(true);
  typeOf(await ctx.step("list", async () => [{ at: new Date() }])).is<{ at: string }[]>(true);
  typeOf(await ctx.step("pair", () => [1, new Date()] as const)).is<readonly [1, string]>(true);
  typeOf(await ctx.step("absent", () => new Map<1, Date>().get(1))).is<string | undefined>(true);
  const recursive: Json = await ctx.step("json", (): Json => [{}]);
  const parsed: number = await ctx.step("any", () => JSON.parse("1"));
  const { rows } = await ctx.step("rows", (): { rows: any[]; more: any } => JSON.parse("{}"));
  rows.map((row) => row.name);
  (await ctx.step("field", (): { body: any } => JSON.parse("{}"))).body.name;
  await ctx.step("undone", () => new Date(), { undo: (at) => typeOf(at).is<string>(true) });
  typeOf(await ctx.waitFor("approved")).is<{ by: string }>(true);
  typeOf(await ctx.waitFor("paid", { timeout: "1d" })).is<number | undefined>(true);
  typeOf(await ctx.waitFor("nudged")).is<true>(true);
  const first = await ctx.waitFor(["approved", "paid"]);
  if (first.name === "paid") typeOf(first.value).is<number>(true);
  typeOf(await ctx.child("ship", shipping, { sku: "pear" })).is<number>(true);
  await ctx.child("ship", shipping, { sku: "pear" }, { undo: (n) => typeOf(n).is<number>(true) });
  await ctx.step("maybe", ({ key }) => key, { undo: (key) => typeOf(key).is<string | undefined>(true), undoUnfinished: true });
  typeOf(await ctx.scope("s", { timeout: "1m" }, (ctx) => ctx.waitFor("paid"))).is<number>(true);
  typeOf(await ctx.scope("s", () => new Date(ctx.now()))).is<Date>(true);
  // @ts-expect-error an unknown signal
  await ctx.waitFor("aproved");
  // @ts-expect-error a child's wrong input
  await ctx.child("ship", shipping, { sku: 1 });
  // @ts-expect-error a promise in place of a function
  await ctx.step("early", Promise.resolve(1));
  // @ts-expect-error an asynchronous group
  await ctx.atomic("mail", async () => {});
  // @ts-expect-error a restart without its input
  if (input.count === 0) return ctx.restart();
  return input.count > 1 ? ctx.restart({ sku: "plum" }) : "shipped";
});
// @ts-expect-error a result outside the schema
orders.work(async () => "lost");

typeOf((await orders.start({ sku: "pear" })).created).is<boolean>(true);
typeOf(await orders.result("7")).is<"shipped" | "expired">(true);
await orders.signal("7", "nudged");
typeOf(await orders.signal("7", "paid", 1)).is<void>(true);
typeOf((await orders.signal("7", "paid", 1, { start: { sku: "pear" } })).created).is<boolean>(true);
// @ts-expect-error a wrong input of a signal's start
await orders.signal("7", "paid", 1, { start: { sku: 1 } });
// @ts-expect-error a missing input
await orders.start();
// @ts-expect-error a wrong input
await orders.start({ sku: 1 });
// @ts-expect-error the value of another signal
await orders.signal("7", "paid", { by: "ann" });
// @ts-expect-error a missing value
await orders.signal("7", "approved");
// @ts-expect-error a wrong input in a group
await db.atomic((group) => group.workflows(order).start({}));

const chats = db.workflows(workflow("chat", { events: z.string() }));
const calls = queue("calls", { schema: json<{ prompt: string }>(), result: z.number() });
chats.work(async (ctx) => {
  await ctx.step("say", ({ emit }) => emit("text"));
  // @ts-expect-error
  await ctx.step("say", ({ emit }) => emit(7));
  typeOf(await ctx.task("ask", calls, { prompt: "?" }, { group: "g" })).is<number>(true);
  await ctx.task("ask", calls, { prompt: "?" }, { undo: (n) => typeOf(n).is<number>(true), grace: "1m" });
  typeOf(await ctx.task("ask", calls, { prompt: "?" }, { undo: (n) => typeOf(n).is<number | undefined>(true), undoUnfinished: true })).is<number>(true);
  await ctx.task("ask", "raw", "?", { undo: (result) => typeOf(result).is<unknown>(true), undoUnfinished: true });
  // @ts-expect-error
  await ctx.task("ask", calls, { prompt: 7 });
});
for await (const event of chats.events("7", { after: 3 }))
  if (event.type === "value") typeOf(event.value).is<string>(true);

const cart = workflow("cart", { questions: { add: { question: z.string().transform(Number), answer: z.number() }, show: { answer: z.string() } } });
const carts = db.workflows(cart);
typeOf(await carts.ask("7", "add", "2", { timeout: "5s" })).is<number>(true);
typeOf(await carts.ask("7", "show")).is<string>(true);
// @ts-expect-error
await carts.ask("7", "add", 2);
// @ts-expect-error
await carts.ask("7", "remove");
declare function shared(ctx: WorkflowContext): void;
carts.work(async (ctx) => {
  shared(ctx);
  await ctx.child("inner", cart);
  typeOf(await ctx.answer("add", (n) => (typeOf(n).is<number>(true), n))).is<"add" | undefined>(true);
  typeOf(await ctx.answer({ add: async (n) => (typeOf(n).is<number>(true), n), show: () => "" })).is<"add" | "show" | undefined>(true);
  // @ts-expect-error
  await ctx.answer("add", () => "two");
  // @ts-expect-error
  await ctx.answer({ show: () => "", remove: () => 1 });
});

for (const plain of [db.workflows("plain"), db.workflows(workflow("plain", { keep: "1h" }))]) {
  plain.work(async (ctx, input) => {
    typeOf(input).is<unknown>(true);
    typeOf(await ctx.waitFor("any")).is<unknown>(true);
  });
  plain.work(async (ctx: WorkflowContext, cents: number) => ctx.step("double", () => 2 * cents));
  plain.work((ctx) => ctx.answer({ double: (cents: number) => 2 * cents }));
  typeOf(await plain.ask("7", "any", 1)).is<unknown>(true);
  await plain.start();
  await plain.signal("7", "any", [1]);
  typeOf(await plain.result("7")).is<unknown>(true);
}
`;
