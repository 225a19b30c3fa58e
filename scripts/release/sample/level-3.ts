/** Writes the data that feature level 3 added, apart from runs: keys, stacks, values on disk. */
import { limits } from "../../../src/base/limits.ts";
import { type Writer, textAt, years } from "./writer.ts";

/** A text that is large enough to stay on disk. */
export const large = (name: string): string => `${name} `.padEnd(600, "0123456789");

export async function writeLevel3(writer: Writer, part: string): Promise<void> {
  await keyedTasks(writer, `${part}-keys`);
  await longQueue(writer, `${part}-long`);
  await largeValues(writer, part);
  await writer.call("WORKFLOW.DEFINE", "deleted");
  await writer.once(() => [["WORKFLOW.DELETE", "deleted"]]);
}

/** Leaves a keyed task in each state, and a replacement that waits for a leased one. */
async function keyedTasks(writer: Writer, queue: string): Promise<void> {
  const push = (key: string, ...more: string[]) =>
    writer.call("QUEUE.PUSH", queue, large(key), "KEY", key, ...more);
  const kill = async (key: string): Promise<void> => {
    await push(key);
    const { task, lease } = await writer.pop(queue);
    await writer.call("QUEUE.NACK", queue, task, lease, "DEAD", "REASON", key, "STACK", "at a:1");
  };
  await writer.call("QUEUE.CREATE", queue, "KEEP", "30d", "KEEPVALUES", "yes");
  await writer.once(() => [["QUEUE.ALTER", queue, "KEEP", "30d"]]);
  await push("done");
  const done = await writer.pop(queue);
  await writer.call("QUEUE.RECLAIM", queue, done.task, done.lease);
  await writer.call("QUEUE.ACK", queue, done.task, done.lease, "RESULT", large("result"));
  await push("leased");
  await writer.pop(queue, "LEASE", "12h", "DETACHED");
  await push("leased", "IFEXISTS", "replace");
  for (const key of ["dead", "revived"]) await kill(key);
  await writer.call("QUEUE.REVIVE", queue, "MATCH", "revived");
  await writer.once((n) => [["QUEUE.PUSH", queue, `${n}`, "KEY", "last", "IFEXISTS", "replace"]]);
  await writer.once((n) => [["QUEUE.PUSH", queue, `${n}`, "KEY", "first"]]);
  for (const key of ["moved", "cancelled"]) await push(key);
  await writer.call("QUEUE.MOVE", queue, "KEY", "moved", "DELAY", years);
  await writer.call("QUEUE.CANCEL", queue, "KEY", "cancelled");
  writer.reads.push(
    ["QUEUE.PEEK", queue, "STATE", "any", "COUNT", "100"],
    ...["done", "leased", "dead", "last"].map((key) => ["QUEUE.TASK", queue, "KEY", key]),
  );
}

/** Leaves bundles, one of which has lost a task in its middle. */
async function longQueue(writer: Writer, queue: string): Promise<void> {
  await writer.call("QUEUE.CREATE", queue);
  const payloads = Array.from({ length: 100 }, (_, n) => large(`${n % 10}`));
  for (let count = 0; count < limits.bundleAfterTasks + 200; count += payloads.length)
    await writer.call("QUEUE.PUSHMANY", queue, `${payloads.length}`, ...payloads);
  const cancelled = await writer.call("QUEUE.PUSH", queue, large("cancelled"));
  await writer.call("QUEUE.PUSH", queue, large("last"));
  await writer.call("QUEUE.CANCEL", queue, textAt(cancelled, "task"));
  writer.reads.push(
    ["QUEUE.COUNT", queue],
    ["QUEUE.PEEK", queue, "STATE", "waiting", "NEWEST", "COUNT", "3"],
  );
}

async function largeValues(writer: Writer, part: string): Promise<void> {
  const key = `large ${part}`;
  await writer.call("SET", key, large("replaced"));
  await writer.once(() => [["SET", key, large(part), "IFEQ", large("replaced")]]);
  const opened = await writer.call("SESSION.NEW", "payment", "DATA", large("begun"));
  const [session, epoch] = [textAt(opened, "session"), textAt(opened, "epoch")];
  await writer.call("SESSION.RECLAIM", session, epoch);
  await writer.call("SESSION.APPEND", session, epoch, large("appended"));
  await writer.call("SESSION.SIGNAL", session, "DATA", large("signal"));
  await writer.call(
    "SESSION.TURN",
    session,
    epoch,
    "NEXT",
    "dead",
    "REASON",
    "no",
    "STACK",
    "at b:2",
  );
  writer.reads.push(["RECORD.GET", key], ["SESSION.GET", session]);
}
