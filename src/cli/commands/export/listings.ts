/** Lists a database through its public verbs, one page at a time. */
import { must } from "../../../base/assert.ts";
import { hasCode } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { present } from "../../../base/present.ts";
import type { Caller } from "../../../client/caller.ts";
import { scanReply } from "../../../client/resp/resp-responses.ts";
import { defaultName } from "../../../machines/queues/operations/queue-admin.ts";
import type { QueueStats } from "../../../protocol/results/queue-results.ts";
import type { PeekedTask, RequestOf } from "../../../protocol/verbs/requests.ts";
import type { NodeClient } from "../../library-client.ts";

const count = limits.listMaxCount;

export async function* queuesOf(caller: Caller): AsyncGenerator<QueueStats> {
  const listed = paged(
    async (from) => (await caller.call("queue.list", { count, ...from })).queues,
    ({ queue }) => queue,
  );
  let hasDefault = false;
  for await (const stats of listed) {
    hasDefault ||= stats.queue === defaultName;
    yield stats;
  }
  // The default queue is listed only after its first task, but it may have schedules before.
  const unused = { queue: defaultName };
  if (!hasDefault && (await schedulesOf(caller, unused).next()).done !== true)
    yield await caller.call("queue.stats", unused);
}

export function documentsOf(caller: Caller) {
  return paged(
    async (from) => (await caller.call("doc.list", { count, ...from })).names,
    (name) => name,
  );
}

export function sessionsOf(caller: Caller, filter: RequestOf<"session.list"> = {}) {
  return paged(
    async (from) => (await caller.call("session.list", { ...filter, count, ...from })).sessions,
    ({ session }) => session,
  );
}

export function runsOf(caller: Caller, workflow: string) {
  return paged(
    async (from) => (await caller.call("workflow.list", { workflow, count, ...from })).runs,
    ({ cursor }) => cursor,
  );
}

/** A name is unique only for one target, so each target is listed by itself. */
export function schedulesOf(caller: Caller, target: RequestOf<"schedule.list">) {
  return paged(
    async (from) => (await caller.call("schedule.list", { ...target, count, ...from })).schedules,
    ({ schedule }) => schedule,
  );
}

/** In the order of their pushes. Tasks that are pushed later are left out, so that the list ends. */
export async function* tasksOf(
  caller: Caller,
  filter: RequestOf<"queue.peek">,
): AsyncGenerator<PeekedTask> {
  const peek = (more: Partial<RequestOf<"queue.peek">>) =>
    caller.call("queue.peek", { ...filter, state: "any", ...more }).catch(unlessGone);
  const last = (await peek({ newest: true, count: 1, previewBytes: 0 }))?.tasks[0]?.task ?? 0;
  for (let after = 0; after < last;) {
    const page = await peek({ count, ...present({ after: after || undefined }) });
    yield* page?.tasks.filter(({ task }) => task <= last) ?? [];
    after = page?.next ?? last;
  }
}

/** Yields pages of keys. They are bytes, because Redis clients may use any. */
export async function* recordKeysOf({ command }: NodeClient): AsyncGenerator<readonly Buffer[]> {
  let cursor = 0;
  do {
    const page = scanReply(await command(["SCAN", String(cursor), "COUNT", String(count)]));
    yield page.keys;
    cursor = page.cursor;
  } while (cursor !== 0);
}

/** For `catch`: an item may be removed between its listing and its read. */
export function unlessGone(error: unknown): undefined {
  const codes = ["NOQUEUE", "NOSCHEDULE", "NOSESSION", "NORUN", "NOWORKFLOW"] as const;
  if (!codes.some((code) => hasCode(error, code))) throw error;
}

/** A limit of bytes can shorten a page, so only an empty page marks the end. */
async function* paged<Item>(
  page: (from: { readonly after?: string }) => Promise<readonly Item[]>,
  cursorOf: (item: Item) => string,
): AsyncGenerator<Item> {
  for (let items = await page({}); items.length > 0;) {
    yield* items;
    items = await page({ after: cursorOf(must(items.at(-1))) });
  }
}
