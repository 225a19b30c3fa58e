/** Writes the data that feature level 5 added, apart from the runs of stored-runs.ts. */
import { eventually } from "../../../test/support/checks.ts";
import { large } from "./level-3.ts";
import { type Writer, textAt, years } from "./writer.ts";

export async function writeLevel5(writer: Writer, part: string): Promise<void> {
  await orderedWrites(writer, part);
  await fairGroups(writer, `${part}-fair`);
  await serialAgain(writer, `${part}-serial-again`);
  await updatedTask(writer, `${part}-updated`);
  await forgivenLoss(writer, `${part}-forgiven`);
  await purgedLease(writer, `${part}-purged`);
  await ownKeepTimes(writer, `${part}-kept`);
  await alignedSchedule(writer, `${part}-aligned`);
}

/** Waits until the queue's stats have this value. */
function untilCount(writer: Writer, queue: string, name: string, count: number): Promise<void> {
  return eventually(
    async () => textAt(await writer.call("QUEUE.STATS", queue), name) === `${count}`,
  );
}

/** Leaves four writes of one client. The last two have the same id of the program. */
async function orderedWrites(writer: Writer, part: string): Promise<void> {
  const queue = `${part}-ordered`;
  const client = `~${part.padEnd(16, "-")}`;
  const push = ["QUEUE.PUSH", queue, "in order"];
  await writer.call("QUEUE.CREATE", queue);
  await writer.withId(`${client}~1~0 0`, [push]);
  await writer.withId(`${client}~2~1 1`, [["SET", `{${queue}}key`, "in order"], push]);
  await writer.withId(`${client}~3~2 1,2 own-${part}`, [push]);
  await writer.withId(`${client}~4~3 3 own-${part}`, [push]);
  writer.reads.push(["QUEUE.PEEK", queue]);
}

/** Leaves a queue that has gained the option while busy. Its line is c, b, a, against push order. */
async function fairGroups(writer: Writer, queue: string): Promise<void> {
  const payloads = ["b1", "a1", "a2", "a3", "a4", "b2", "b3", "c1"];
  const groups = payloads.map((payload) => payload.charAt(0)).join("\n");
  await writer.call("QUEUE.CREATE", queue);
  const batch = ["QUEUE.PUSHBATCH", queue, `${payloads.length}`, ...payloads, "GROUPS", groups];
  await writer.withId(queue, [batch]);
  await writer.once(() => [["QUEUE.ALTER", queue, "GROUPCONCURRENCY", "2"]]);
  for (let count = 0; count < 2; count++) {
    const { task, lease } = await writer.pop(queue);
    await writer.call("QUEUE.ACK", queue, task, lease);
  }
  writer.reads.push(["QUEUE.STATS", queue], ["QUEUE.PEEK", queue]);
}

/** Leaves a serial group with two leases and the row of its turn. */
async function serialAgain(writer: Writer, queue: string): Promise<void> {
  await writer.call("QUEUE.CREATE", queue, "GROUPCONCURRENCY", "2");
  await writer.call("QUEUE.PUSHMANY", queue, "3", "a1", "a2", "a3", "GROUP", "a");
  await writer.call("QUEUE.POP", queue, "COUNT", "2", "LEASE", "12h", "DETACHED");
  await writer.call("QUEUE.ALTER", queue, "GROUPCONCURRENCY", "NONE");
  writer.reads.push(["QUEUE.STATS", queue], ["QUEUE.PEEK", queue, "STATE", "any"]);
}

/** Leaves a task that was retried early and updated, and waits for another retry. */
async function updatedTask(writer: Writer, queue: string): Promise<void> {
  await writer.call("QUEUE.CREATE", queue);
  await writer.call("QUEUE.PUSH", queue, "old payload", "METADATA", "old metadata");
  const first = await writer.pop(queue);
  await writer.call("QUEUE.NACK", queue, first.task, first.lease, "DELAY", years);
  await writer.once(() => [["QUEUE.RETRY", queue]]);
  const { task, lease } = await writer.pop(queue);
  const changes = ["PAYLOAD", large("new payload"), "METADATA", "new metadata"];
  await writer.once(() => [["QUEUE.UPDATE", queue, task, lease, ...changes]]);
  await writer.call("QUEUE.NACK", queue, task, lease, "DELAY", years);
  writer.reads.push(["QUEUE.TASK", queue, task]);
}

/** Leaves a first repeat on its last attempt. The kill loses it again, which must be forgiven. */
async function forgivenLoss(writer: Writer, queue: string): Promise<void> {
  await writer.call("QUEUE.CREATE", queue, "MAXDELIVERIES", "2");
  await writer.call("QUEUE.PUSH", queue, "lost twice");
  await writer.pop(queue, "LEASE", "100ms");
  await untilCount(writer, queue, "waiting", 1);
  await writer.subscribe(`/v1/queues/${queue}/tasks?credit=1&isolates=true&leaseMs=43200000`);
  await untilCount(writer, queue, "leased", 1);
  writer.reads.push(["QUEUE.PEEK", queue]);
}

/** Leaves a task that was leased at a purge. The kill loses it, so it must be dropped. */
async function purgedLease(writer: Writer, queue: string): Promise<void> {
  await writer.call("QUEUE.CREATE", queue);
  await writer.call("QUEUE.PUSH", queue, "purged");
  await writer.pop(queue, "LEASE", "12h");
  await writer.call("QUEUE.PURGE", queue);
}

/** Leaves done and dead tasks that are kept for a day and for years. Two others have expired. */
async function ownKeepTimes(writer: Writer, queue: string): Promise<void> {
  await writer.call("QUEUE.CREATE", queue, "MAXDELIVERIES", "1");
  for (const [state, end] of Object.entries({ done: "QUEUE.ACK", dead: "QUEUE.NACK" })) {
    for (const [name, time] of Object.entries({ "a second": "1s", "a day": "1d", years })) {
      const rule = [`KEEP${state.toUpperCase()}FOR`, time];
      await writer.call("QUEUE.PUSH", queue, state, "KEY", `${state} for ${name}`, ...rule);
      const { task, lease } = await writer.pop(queue);
      await writer.call(end, queue, task, lease);
    }
  }
  for (const state of ["done", "dead"]) await untilCount(writer, queue, state, 2);
  writer.reads.push(["QUEUE.PEEK", queue, "STATE", "any"]);
}

/** Leaves a paused schedule, so that its reads do not depend on the time. */
async function alignedSchedule(writer: Writer, queue: string): Promise<void> {
  const name = ["hourly", "QUEUE", queue];
  await writer.call("QUEUE.CREATE", queue);
  await writer.once(() => [["SCHEDULE.CREATE", ...name, "EVERY", "1h", "ALIGNED"]]);
  await writer.call("SCHEDULE.PAUSE", ...name);
  writer.reads.push(["SCHEDULE.GET", ...name]);
}
