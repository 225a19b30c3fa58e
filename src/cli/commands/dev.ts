/**
 * `truba dev`: runs a local cluster with one `truba serve` process per node. A killed node is not
 * restarted, so that the user can watch a failover; its restart command is printed instead. With
 * `--demo`, this process also runs a sample shop on the cluster.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { shellWord } from "../../base/shell-word.ts";
import { must } from "../../base/assert.ts";
import { logsUnreachablePeer } from "../../base/routine-warnings.ts";
import { shown } from "../../base/shown-value.ts";
import { badUsage, CommandFailure } from "../command-failure.ts";
import { tableText } from "../output.ts";
import { pathArgument } from "../path-argument.ts";
import { urlInReadyLine } from "./ready-line.ts";

const host = "127.0.0.1";
const nodesMaxCount = 7;
const shopCloseMaxMs = 1_000;
const demoLines = [
  "A small shop is running, and some of its work fails. Try, in the console:",
  '  revive a dead task of the queue "emails"',
  '  retry a failed run of the workflow "order"',
  '  send the signal "approved" to an order that waits for it',
];
/** Flags of `serve` that differ from node to node. */
const perNodeFlags = /^--(?:data|listen|http|advertise|name|join)(?==|$)/;

interface DevOptions {
  readonly nodes: string;
  readonly demo: boolean;
  readonly data?: string;
  readonly port: string;
  readonly httpPort: string;
}

interface DevNode {
  readonly name: string;
  readonly address: string;
  /** Whether the node has no data directory yet. */
  readonly isNew: boolean;
  /** The command-line arguments of the node's process. */
  readonly words: readonly string[];
}

interface RunningNode extends DevNode {
  readonly child: ChildProcess;
  /** Resolves with the console's URL, or `undefined` if the node exited before it was ready. */
  readonly ready: Promise<string | undefined>;
  readonly ended: Promise<unknown>;
}

/** Runs until a signal arrives or all nodes have exited. Passes `flags` to every node. */
export async function runDev(options: DevOptions, flags: readonly string[]): Promise<void> {
  const data = options.data ?? (options.demo ? "./data-demo" : "./data-dev");
  const planned = plan(options, data, flags);
  const nodes: RunningNode[] = [];
  let isStopping = false;
  let shop: Promise<() => Promise<void>> | undefined;
  const stopNodes = (): void => {
    for (const { child } of nodes) child.kill("SIGTERM");
  };
  const stop = async (): Promise<void> => {
    isStopping = true;
    // Let the workers release their tasks first, with a timeout in case the nodes are down.
    const closed = shop?.then((close) => close()).catch(() => {});
    await Promise.race([closed, sleep(shopCloseMaxMs, undefined, { ref: false })]);
    stopNodes();
    await Promise.all(nodes.map(({ ended }) => ended));
  };
  // Exit explicitly, because a shop that is still starting would keep waiting for the nodes.
  const exit = (): never =>
    process.exit(nodes.map(({ child }) => child.exitCode).find(Boolean) ?? 0);
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"])
    process.on(signal, () => void stop().then(exit));
  process.on("exit", stopNodes);
  for (const node of planned) {
    // New nodes join one by one. Existing members start together, because they need a majority.
    const before = node.isNew ? await Promise.all(nodes.map(({ ready }) => ready)) : [];
    if (isStopping || before.includes(undefined)) break;
    nodes.push(start(node, options.demo));
  }
  const pages: string[] = [];
  for (const node of nodes) {
    const page = await node.ready;
    if (isStopping) break;
    if (page === undefined) {
      await stop();
      const text = `${node.name} did not start; use --port, --http-port or --data to run the cluster elsewhere`;
      throw new CommandFailure(text, node.child.exitCode ?? 1);
    }
    pages.push(page);
  }
  if (options.demo && !isStopping) {
    const addresses = nodes.map(({ address }) => address);
    shop = import("./dev-demo.ts").then(({ startDemo }) => startDemo(addresses));
    await shop.catch(async (error: unknown) => {
      if (isStopping) return;
      await stop();
      throw error;
    });
  }
  if (!isStopping) process.stdout.write(readyText(nodes, pages, data, options.demo));
  await Promise.all(
    nodes.map(async ({ name, words, child, ended }) => {
      await ended;
      if (isStopping) return;
      const restartCommand = `npx truba ${words.map(shellWord).join(" ")}`;
      const how = child.signalCode ?? `code ${child.exitCode}`;
      process.stdout.write(`${name} exited with ${how}. To restart it:\n  ${restartCommand}\n`);
    }),
  );
  if (isStopping) return;
  await stop();
  throw new CommandFailure("all nodes have exited");
}

function plan(options: DevOptions, given: string, flags: readonly string[]): readonly DevNode[] {
  const count = parseInteger("--nodes", options.nodes, nodesMaxCount);
  const port = parseInteger("--port", options.port, 65_536 - count);
  const httpPort = parseInteger("--http-port", options.httpPort, 65_536 - count);
  const data = pathArgument("--data", given);
  const own = flags.find((flag) => perNodeFlags.test(flag));
  if (own !== undefined)
    throw badUsage(`${shown(own)} is not allowed here; truba dev sets it separately for each node`);
  // Keep the demo's disk use low: the WAL fills several segments before it reuses one.
  const small = options.demo ? ["--wal-segment-bytes", "16MiB"] : [];
  return Array.from({ length: count }, (_, at) => {
    const name = `node-${at + 1}`;
    const address = `${host}:${port + at}`;
    const folder = join(data, name);
    const place = ["--data", folder, "--listen", address, "--http", `${host}:${httpPort + at}`];
    const joining = at === 0 ? [] : ["--join", `${host}:${port}`];
    const words = ["serve", "--name", name, ...place, ...joining, ...small, ...flags];
    return { name, address, isNew: !existsSync(folder), words };
  });
}

function parseInteger(flag: string, text: string, max: number): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= max) return Number(text);
  const problem = `${flag} is ${shown(text)}; it must be a whole number from 1 to ${max}`;
  throw badUsage(problem);
}

/** Ctrl-C in the terminal does not reach a `detached` node, so the shop can stop before it. */
function start(node: DevNode, detached: boolean): RunningNode {
  const child = spawn(
    process.execPath,
    [...process.execArgv, must(process.argv[1]), ...node.words],
    {
      detached,
      windowsHide: true,
      stdio: ["ignore", "pipe", "pipe"],
      env: { TRUBA_LOG_LEVEL: "warn", ...process.env },
    },
  );
  createInterface(child.stderr).on("line", (line) => {
    // Nodes that stop together report each other as unreachable, which is only noise.
    if (child.killed && logsUnreachablePeer(line)) return;
    process.stderr.write(`${node.name} | ${line}\n`);
  });
  const ready = new Promise<string | undefined>((resolve) => {
    createInterface(child.stdout).on("line", (line) => {
      const page = urlInReadyLine(line);
      if (page !== undefined) resolve(`${page}/`);
    });
    child.once("close", () => resolve(undefined));
  });
  return { ...node, child, ready, ended: once(child, "close") };
}

function readyText(
  nodes: readonly RunningNode[],
  pages: readonly string[],
  data: string,
  isDemo: boolean,
): string {
  const rows = nodes.map(({ name, address, child }, at) => [
    name,
    address,
    must(pages[at]),
    String(child.pid),
  ]);
  const first = must(nodes[0]).address;
  return [
    `The console is at ${must(pages[0])}`,
    ...(isDemo ? demoLines : []),
    `The cluster is ready, data in ${data}`,
    tableText(["node", "clients", "console", "process"], rows).trimEnd(),
    "Try, in another terminal:",
    ...(isDemo ? [`  npx truba queue list --address ${first}`] : []),
    `  npx truba repl -H ${first.replace(":", " -P ")}`,
    `  npx truba status --address ${first}`,
    // Suggest killing the last node, so that the addresses above keep working.
    ...(nodes.length >= 3 ? [`  kill -9 ${must(nodes.at(-1)).child.pid}`] : []),
    "Stop it with Ctrl-C.",
    "",
  ].join("\n");
}
