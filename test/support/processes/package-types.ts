/**
 * Programs that only have to compile. They need the built declarations, which have no private
 * fields, so that classes are assignable differently than in the source.
 */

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

const logger: truba.Logger = console;

// With "declaration", the compiler must be able to name each inferred type.
export const raw = db.queue("raw");
export const untyped = truba.workflow("untyped");
export const settings = [truba.queue("q").settings, truba.session("s").settings, untyped.settings];
export const run = { ...(await orders.get("id")) };
`;

export const publicTypesUsage = prelude + released + current;
