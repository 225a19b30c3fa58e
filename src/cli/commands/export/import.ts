/**
 * `truba import`. The file may be larger than memory, so it is read several times: to check it, for
 * the tasks that have ended, for the dead letters, and for all other items.
 */
import { createReadStream, createWriteStream, statSync } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { present } from "../../../base/present.ts";
import { checkSharedSlots } from "../../../node/requests/shared-slots.ts";
import type { AnyRequest } from "../../../protocol/verbs/requests.ts";
import { CommandFailure, badUsage } from "../../command-failure.ts";
import type { NodeFlags } from "../../connection-flags.ts";
import { joinFolder } from "../../folder-connection.ts";
import { type NodeClient, withClient } from "../../library-client.ts";
import { ProgressLine, cellText, counted, print } from "../../output.ts";
import { partitionsCommand, partitionsCountIn } from "../../partitions-count.ts";
import { pathArgument } from "../../path-argument.ts";
import { printWarnings, temporaryDirectory, withCleanExit } from "../backup/backup-progress.ts";
import { clearAdvice, heldData } from "./clear.ts";
import { linesOf, parseLine } from "./import-file.ts";
import { type Item, itemOf } from "./import-items.ts";
import { ImportPlan } from "./import-plan.ts";
import { TaskImport } from "./import-tasks.ts";
import { writeItem } from "./import-writes.ts";

/** Yields each item with the size of its line. Throws CommandFailure. */
type Pass = (label: string, lastLine?: number) => AsyncIterable<[item: Item, bytes: number]>;

/** Throws CommandFailure. */
export function runImport(file: string, given: NodeFlags & { data?: string }): Promise<void> {
  return withCleanExit(async () => {
    const path = await seekablePath(file);
    const plan = await checkFile(path, file === "-" ? "standard input" : cellText(file));
    const folder = given.data === undefined ? undefined : await joinFolder(given.data, true);
    const flags = { ...given, address: given.data ?? given.address, ...present({ folder }) };
    await withClient(flags, async (client) => {
      await checkTarget(client, plan, flags);
      await write(client, plan, passesOver(path)).catch((error: unknown) => {
        if (!(error instanceof TrubaError)) throw error;
        throw new CommandFailure(
          `${error.code} ${cellText(error.message)}\nThe import is incomplete. Before you repeat it, ${clearAdvice(flags)}`,
        );
      });
    }).finally(() => folder?.close());
    await print(`Imported ${plan.counts.text}.\n${skippedText(plan)}`);
  });
}

/** A pipe can be read only once, so it is copied. */
async function seekablePath(file: string): Promise<string> {
  const path = file === "-" ? undefined : pathArgument("FILE", file);
  const found = path === undefined ? undefined : statSync(path, { throwIfNoEntry: false });
  if (path !== undefined && (found === undefined || found.isDirectory()))
    throw badUsage(
      `${cellText(path)} ${found ? "is a directory" : "does not exist"}; name a file that "truba export" has written`,
    );
  if (path !== undefined && found?.isFile() === true) return path;
  const copy = join(temporaryDirectory("-"), "import.jsonl");
  const source = path === undefined ? process.stdin : createReadStream(path);
  await pipeline(source, createWriteStream(copy));
  return copy;
}

async function checkFile(path: string, name: string): Promise<ImportPlan> {
  const plan = new ImportPlan();
  let number = 0;
  try {
    for await (const line of linesWithProgress(path, "Checking")) {
      number = line.number;
      plan.add(itemOf(parseLine(line.bytes, false), Date.now()), number);
    }
    plan.checkEnded();
  } catch (error) {
    if (!(error instanceof TrubaError)) throw error;
    throw badUsage(`line ${number} of ${name}: ${cellText(error.message)}; nothing was imported`);
  }
  if (number === 0) throw badUsage(`${name} is empty; nothing was imported`);
  return plan;
}

async function checkTarget(client: NodeClient, plan: ImportPlan, flags: NodeFlags): Promise<void> {
  // A node on PostgreSQL refuses documents, unless it is set up for them.
  if (plan.counts.has("document"))
    await client.caller.call("doc.put", { document: "default", value: "{}", dryRun: true });
  mustShareSlots(plan, partitionsCountIn(await client.command(partitionsCommand)));
  const held = await heldData(client);
  if (held === undefined) return;
  throw new CommandFailure(
    `${cellText(flags.address)} already holds data, such as ${held}; nothing was imported. Choose an empty database, or stop this one's application and ${clearAdvice(flags)}`,
  );
}

/** The node would refuse these requests only after most of the import. */
function mustShareSlots({ queues, schedules }: ImportPlan, partitionsCount: number): void {
  const requests: AnyRequest[] = [
    ...queues.values().map(({ create }) => ({ verb: "queue.create", request: create }) as const),
    ...schedules.map(({ create }) => ({ verb: "schedule.create", request: create }) as const),
  ];
  const problems = requests.flatMap((request) => {
    try {
      checkSharedSlots(request, partitionsCount);
      return [];
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      return `  ${cellText(error.message)}`;
    }
  });
  if (problems.length === 0) return;
  const more = problems.splice(limits.splitShownMaxCount).length;
  const lines = [
    `nothing was imported, because the target has ${partitionsCount} partitions:`,
    ...problems,
    ...(more === 0 ? [] : [`  and ${cellText(more)} more`]),
    "Change these names in the file and in the program, or import into a database with one partition.",
  ];
  throw new CommandFailure(lines.join("\n"));
}

function passesOver(path: string): Pass {
  return async function* (label, lastLine = Infinity) {
    if (lastLine === 0) return;
    for await (const { number, bytes } of linesWithProgress(path, label)) {
      yield [itemOf(parseLine(bytes, true), Date.now()), bytes.length];
      if (number === lastLine) return;
    }
  };
}

async function* linesWithProgress(path: string, label: string): ReturnType<typeof linesOf> {
  const progress = new ProgressLine(label, process.stderr);
  const { size } = statSync(path);
  try {
    yield* linesOf(path, (bytes) => progress.update(bytes, size));
  } finally {
    progress.finish();
  }
}

async function write(client: NodeClient, plan: ImportPlan, pass: Pass): Promise<void> {
  const { caller } = client;
  const tasks = new TaskImport(caller, plan);
  await tasks.createQueues();
  for (const { define } of plan.workflows.values()) await caller.call("workflow.define", define);
  // The limit may have been lowered after a session had passed it.
  for (const { create } of plan.kinds.values())
    await caller.call("session.createkind", { ...create, maxBytes: limits.sessionMaxBytes });
  for (const isLetter of [false, true]) {
    const lastLine = plan.lastLines[isLetter ? "letter" : "ended"];
    for await (const [item] of pass("Importing dead and done tasks", lastLine))
      if (item.type === "task" && item.end !== undefined && tasks.isLetter(item) === isLetter)
        await tasks.add(item);
    await tasks.flush();
  }
  await tasks.pauseQueues();
  const items: Item[] = [];
  let itemsBytes = 0;
  const writeItems = (): Promise<unknown> => {
    itemsBytes = 0;
    return Promise.all(items.splice(0).map((item) => writeItem(client, item)));
  };
  for await (const [item, bytes] of pass("Importing"))
    if (item.type !== "task") {
      itemsBytes += bytes;
      if (items.push(item) === limits.pushPartMaxCount || itemsBytes > limits.pushPartMaxBytes)
        await writeItems();
    } else if (item.end === undefined) await tasks.add(item);
  await writeItems();
  await tasks.flush();
  for (const { create, isPaused } of plan.schedules) {
    const { schedule, queue, kind, workflow } = create;
    await caller.call("schedule.create", create);
    if (isPaused)
      await caller.call("schedule.pause", { schedule, ...present({ queue, kind, workflow }) });
  }
  for (const [kind, { create, isClosed }] of plan.kinds) {
    await caller.call("session.createkind", create);
    if (isClosed) await caller.call("session.closekind", { kind });
  }
  await tasks.finishQueues();
  if (tasks.duplicatesCount === 0) return;
  printWarnings([
    `left out ${counted(tasks.duplicatesCount, "task")} whose key an earlier task has`,
  ]);
}

function skippedText({ skipped: { run, damaged, expired } }: ImportPlan): string {
  const lines = [
    run > 0 && `${counted(run, "workflow run")}, because an export has no history to replay`,
    damaged > 0 && `${counted(damaged, "item")} whose values were damaged`,
    expired > 0 &&
      `${counted(expired, "task, record or schedule", "tasks, records or schedules")} whose time has passed`,
  ];
  return lines.flatMap((text) => (text === false ? [] : `Skipped ${text}.\n`)).join("");
}
