/**
 * Programs that only have to compile. They need the built declarations, which have no private
 * fields, so that classes are assignable differently than in the source.
 */
import { exportsOf } from "../../../scripts/docs/library-declarations.ts";
import { repository } from "../repository.ts";

// @inputs src/

const prelude = `
import * as truba from "truba";

interface Email { to: string }
const db = await truba.open({ memory: true });
const emails = db.queue(truba.queue("emails", { schema: truba.json<Email>() }));
const numbers = db.queue(truba.queue("numbers", { schema: truba.json<number>() }));
const threads = db.sessions(truba.session("threads", { record: truba.json<Email>() }));
const sums = db.sessions(truba.session("sums", { record: truba.json<number>() }));
const orders = db.workflows("order");
const handler = () => {};

interface Receipt { state: "sent" | "held"; at?: string; hops?: string[]; size?: [number, number] }
const result = truba.json<Receipt>();
const letters = db.queue(truba.queue("letters", { schema: truba.json<Email>(), result }));
const states = db.queue(truba.queue("states", { result: truba.json<Receipt["state"]>() }));
const letter = (await letters.pop())!;
// This schema reads text and returns a number.
declare const length: { "~standard": Omit<ReturnType<typeof truba.json<number>>["~standard"], "types"> & { types?: { input: string; output: number } } };
const lengths = db.queue(truba.queue("lengths", { schema: truba.json<Email>(), result: length }));
`;

/** P9: this compiles with 0.6.0, so do not adapt it to a change. */
const released = `
// An interface would fit neither of these lists.
declare const failure: truba.TaskFailure, push: truba.TaskOptions, place: truba.SessionPlace;
const loose: Record<string, unknown>[] = [await emails.stats(), truba.queue("q").settings, push];
const json: truba.Json[] = [
  failure,
  place,
  await threads.list(),
  await threads.kinds(),
  await threads.revive("id"),
  await db.schedules(),
  await emails.schedules.run("daily"),
  await orders.start(),
  await orders.list(),
  (await orders.get("id")).signals,
  (await db.document("plan").status()).view,
];
for await (const event of orders.events("id")) loose.push(event);

// A program may read options, so their types cannot become wider.
const dedupOf = (options: truba.PushOptions): string | undefined => options.dedup;

// Options and callbacks that several workers share.
const work: truba.WorkOptions = { onError: (_, task) => task?.task };
const handle: truba.HandleOptions = { onError: (_, session) => session?.records };
const workers = [emails.work(work, handler)];
workers.push(numbers.work({ onError(_, task: truba.Task<unknown> | undefined) {} }, handler));
const handlings = [threads.handle(handle, handler)];
handlings.push(sums.handle({ onError(_, session?: truba.Session<never, unknown>) {} }, handler));
emails.work({ onError: (_, task) => task?.value as Record<string, unknown> }, handler);
threads.handle({ onError: (_, held) => held?.records[0] as Record<string, unknown> }, handler);
orders.work({ onError(_, run?: { id: string; step?: string }) {} }, async () => {});
function serve<In, Out>(queue: truba.Queue<In, Out>, kind: truba.Sessions<In, Out>) {
  return [queue.work({ ...work, concurrency: 2 }, handler), kind.handle(handle, handler)];
}

const queues: truba.Queue<never, unknown>[] = [emails, numbers];
const kinds: truba.Sessions<never, unknown>[] = [threads, sums];
interface OwnStats extends truba.QueueStats { owner: string }
interface OwnOptions extends truba.WorkOptions { owner: string }

// Methods as callbacks.
["a"].map(db.queue, db).map((each) => each.work((task) => task.bytes().byteLength));
["a"].map(db.sessions, db).map((each) => each.start("a"));
["a"].map(db.workflows, db).map((each) => each.start("a"));

// Results that are right, absent or untyped.
declare const anything: unknown, shared: truba.TaskHandler<Email>, ack: truba.AckOptions;
letters.work(() => ({ state: "sent", size: [1, 2] }));
letters.work({ concurrency: 2 }, async ({ value }) => ({ state: "sent", size: [1, 2], more: value.to }));
letters.work(async ({ value }) => { if (value.to) return { state: "held" }; });
letters.work(({ value }) => value.to ? { state: "held" } : Promise.resolve({ state: "sent" }));
letters.work(() => Promise.resolve().then(() => ({ state: "sent" })));
letters.work(() => new Promise((resolve) => setTimeout(resolve, 1)));
letters.work(async () => ({ state: "sent", at: new Date(), hops: [] as readonly string[] }));
letters.work((task) => task.ack({ result: { state: "sent", at: new Date() } }));
letters.work(async (task: truba.Task<Email>) => { await task.ack({ result: anything }); });
letters.work(() => { throw new Error(); });
letters.work(() => JSON.parse(""));
letters.work(() => anything);
letters.work(async () => anything);
letters.work(work, shared);
letters.work(handler);
states.work(async () => "sent");
const widened = async () => "sent";
states.work(widened);
const separate = async () => ({ state: "sent", size: [1, 2] });
letters.work(separate);
function branching(task: truba.Task<Email>) { return task.value.to ? { ok: true, to: [{ by: "mail" }] } : { ok: false, code: 404 }; }
type Outcome = { ok: true; to: { by: "mail" | "fax" }[] } | { ok: false; code: 404 | 500 };
db.queue(truba.queue("q", { schema: truba.json<Email>(), result: truba.json<Outcome>() })).work({ concurrency: 2 }, branching);
const receipt = { state: "sent" };
await letter.ack({ result: receipt });
await db.atomic((group) => group.ack(letter, { result: receipt }));
const typed = db.workflows(truba.workflow("typed", { input: truba.json<Email>(), result }));
const seen: truba.SeenRun = await typed.get("id");
loose.push((await typed.get("id")).result as Record<string, unknown>, seen.input as Record<string, unknown>);
(await typed.get("id")).input as Email;
states.work({ concurrency: 2 }, async (task) => { await task.progress(1); return "sent"; });
lengths.work(({ value }) => value.to);
emails.work(() => Symbol());
db.queue(truba.queue("trees", { result: truba.json<truba.Json>() })).work(() => [{ at: new Date() }]);
const either = letter.task ? letter : (await lengths.pop())!;
await Promise.all([letter.ack(ack), letter.ack({ result: undefined }), either.ack()]);
await db.atomic((group) => {
  group.ack(letter, { result: { state: "sent" } });
  group.ack(letter, ack);
  group.ack(either);
});
const annotated: [truba.Task<Email>, truba.Consumer<Email>, truba.Queue<Email, Email, Receipt>] =
  [letter, letters.consume(), letters];
const defined: truba.QueueDefinition<string, truba.ParsedValue, Receipt> = truba.queue("q", { result });
function answer<T>(make: () => Promise<T>) {
  db.queue(truba.queue("q", { result: truba.json<T>() })).work(make);
  emails.work(make);
}
`;

const withInAndOut = [
  "Queue",
  "QueueDefinition",
  "Records",
  "RecordDefinition",
  "Session",
  "Sessions",
  "SessionDefinition",
  "SessionHandler",
  "Handling",
  "GroupSession",
  "GroupSessions",
  "Schedules",
  "SharedDocument",
];

const wrongResults = [
  `letters.work(() => 5)`,
  `letters.work(() => null)`,
  `letters.work(async () => ({}))`,
  `letters.work(async () => ({ state: "lost" }))`,
  `letters.work(async () => ({ state: String(1), size: ["wide"] as string[] }))`,
  `letters.work(async () => ({ state: Number("1") }))`,
  `letters.work(async () => ({ state: "sent", size: [1] }))`,
  `letters.work({ concurrency: 2 }, async ({ value }) => value)`,
  `letters.work(async ({ value }) => value.to ? { state: "sent" } : 5)`,
  `letters.work((task: truba.Task<Email>) => task.value)`,
  `letters.work((task) => task.ack({ result: 5 }))`,
  `lengths.work(() => 5)`,
  `lengths.workBatches(async (tasks) => tasks.map(() => 5))`,
  `lengths.workBatches(async () => "only one")`,
  `states.work(async () => "lost")`,
  `db.queue("q", { result }).work(() => 5)`,
  `await letter.ack({ result: { state: "sent", hops: [1] } })`,
  `for await (const task of letters.consume()) await task.ack({ result: 5 })`,
  `await db.atomic((group) => group.ack(letter, { result: {} }))`,
];

const optionTypes = exportsOf(repository, "src/index.ts")
  .map(({ name }) => name)
  .filter((name) => /(Options|Changes|Query)$/.test(name))
  .map((name) =>
    /^(Map|Child|Starting|TaskCall|Step|Unfinished\w+)Options/.test(name)
      ? `${name}<string>`
      : name,
  );

/** The options that need a value. */
const guards: Readonly<Record<string, string>> = {
  ArchiveOptions: '"endpoint"',
  CancelTaskOptions: '"state"',
  DeleteOptions: '"ifVersion"',
  DocumentChangeOptions: '"ifHash" | "dryRun"',
  ListenOptions: '"tokens"',
  MemoryOptions: '"archive" | "log" | "logSchema"',
  MoveOptions: '"state" | "to"',
  OpenOptions: '"archive" | "log" | "logSchema"',
  RetryOptions: '"from" | "plan" | "dryRun"',
  ReviveOptions: '"task" | "key" | "match"',
  SetOptions: '"ifVersion" | "ifAbsent" | "ifPresent"',
  TaskChanges: '"state" | "to"',
};

const current = `
type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
declare function typeOf<Value>(value: Value): { is<Wanted>(same: Same<Value, Wanted>): void };

emails.work({ onError: (_, task?: truba.Task<Email>) => task?.value.to }, ({ value }) => value.to);
threads.handle({ onError: (_, held?: truba.Session<Email>) => held?.records[0]?.to }, handler);
orders.work({ onError: (_, run) => typeOf(run).is<truba.FailingRun | undefined>(true) }, async () => {});
const ofThreads: truba.HandleOptions<Email> = { onError: (_, session) => session?.records[0]?.to };
// @ts-expect-error these sessions have other records
sums.handle(ofThreads, handler);
// @ts-expect-error this queue has other tasks
numbers.work({ onError(_, task?: truba.Task<Email>) {} }, handler);

${withInAndOut.map((name) => `true satisfies Same<truba.${name}<Email>, truba.${name}<Email, Email>>;`).join("\n")}

${wrongResults.map((line) => `// @ts-expect-error a wrong result\n${line};`).join("\n")}

emails.workBatches(async (tasks) => ({ rowCount: tasks.length }));
lengths.workBatches({ size: 9 }, async (tasks) => tasks.map(({ value }) => value.to));
letters.workBatches(async (tasks) => tasks.map((): Receipt => ({ state: "sent" })));
letters.workBatches(async (tasks, { fail }) => tasks.forEach((task) => fail(task, "no")));

const schema = truba.json<Email>();
typeOf(db.queue("q", { schema, result, lease: "1m" })).is<typeof letters>(true);
typeOf(db.queue("q", { lease: "1m" })).is<typeof raw>(true);
typeOf(db.sessions("s", { record: schema })).is<typeof threads>(true);
typeOf(db.records({ schema })).is<truba.Records<Email>>(true);
typeOf(await db.workflows("w", { result }).result("id")).is<Receipt>(true);

typeOf((await typed.get("id")).result).is<Receipt | undefined>(true);
typeOf((await typed.get("id")).input).is<Email | undefined>(true);

// With exactOptionalPropertyTypes too, each option accepts undefined, except those that need a value.
type Refusing<Options> = { [Name in keyof Options]-?: {} extends Pick<Options, Name> ? undefined extends Required<Options>[Name] ? never : Name : never }[keyof Options];
${optionTypes.map((name) => `true satisfies Same<Refusing<truba.${name}>, ${guards[name] ?? "never"}> extends true ? true : ["${name}", Refusing<truba.${name}>];`).join("\n")}

await emails.push({ to: "ann" }, { keepDone: { for: undefined, count: 1 } });
await emails.count({ priority: undefined });
await db.document("plan").conflicts({ count: undefined });
await db.finishUpgrade({ without: undefined });
await db.atomic((group) => group.sessions("s").new("", { tag: undefined }));

const logger: truba.Logger = console;

// The request of the function role has the type of its annotation, or of the handler's place.
const fetchConsole = db.console({ role: async (request: Request) => request.headers.has("x") && "read" });
typeOf(await fetchConsole(new Request("/"))).is<Response>(true);
declare function use(handler: (request: { user?: string }, response: object) => void): void;
use(db.console({ role: ({ user }) => (user === "ann" ? "admin" : undefined) }));
// @ts-expect-error: the role is required.
db.console({ path: "/jobs" });
// @ts-expect-error: true is not a role.
db.console({ role: () => true });
// @ts-expect-error: this framework has no Request.
use(fetchConsole);

// With "declaration", the compiler must be able to name each inferred type.
export const raw = db.queue("raw");
export const untyped = truba.workflow("untyped");
export const settings = [truba.queue("q").settings, truba.session("s").settings, untyped.settings];
export const run = { ...(await orders.get("id")) };
`;

export const publicTypesUsage = prelude + released + current;
