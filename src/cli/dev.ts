/**
 * `truba dev`: a cluster on this machine, each node a `truba serve` of its own. A node that is
 * killed stays dead, so that failover can be watched; the command that brings it back is printed.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { must } from "../base/assert.ts";
import { shown } from "../base/shown-value.ts";
import { badUsage, CommandFailure } from "./command-failure.ts";
import { tableText } from "./output.ts";
import { pathArgument } from "./path-argument.ts";

const host = "127.0.0.1";
const nodesMaxCount = 7;
/** Flags of `serve` that differ from node to node. */
const ownFlags = /^--(?:data|listen|http|advertise|name|join)(?==|$)/;

interface DevOptions {
  readonly nodes: string;
  readonly data: string;
  readonly port: string;
  readonly httpPort: string;
}

interface DevNode {
  readonly name: string;
  readonly address: string;
  /** It has no folder yet. */
  readonly isNew: boolean;
  /** The arguments of `truba`. */
  readonly words: readonly string[];
}

interface Started extends DevNode {
  readonly child: ChildProcess;
  /** The address of its page; `undefined`: it ended before it was ready. */
  readonly ready: Promise<string | undefined>;
  readonly ended: Promise<unknown>;
}

/** Runs until a signal comes or all nodes have ended. Every node gets `flags`. */
export async function runDev(options: DevOptions, flags: readonly string[]): Promise<void> {
  const planned = plan(options, flags);
  const nodes: Started[] = [];
  let isStopping = false;
  const stop = (): void => {
    isStopping = true;
    for (const { child } of nodes) child.kill("SIGTERM");
  };
  for (const event of ["SIGINT", "SIGTERM", "SIGHUP", "exit"]) process.on(event, stop);
  for (const node of planned) {
    // New nodes join in the order of their names. Members start together: they need a majority.
    const before = node.isNew ? await Promise.all(nodes.map(({ ready }) => ready)) : [];
    if (isStopping || before.includes(undefined)) break;
    nodes.push(start(node));
  }
  const pages: string[] = [];
  for (const node of nodes) {
    const page = await node.ready;
    if (isStopping) break;
    if (page === undefined) {
      stop();
      await Promise.all(nodes.map(({ ended }) => ended));
      const text = `${node.name} did not start; --port, --http-port and --data move the whole cluster`;
      throw new CommandFailure(text, node.child.exitCode ?? 1);
    }
    pages.push(page);
  }
  if (!isStopping) process.stdout.write(readyText(nodes, pages, options));
  await Promise.all(
    nodes.map(async ({ name, words, child, ended }) => {
      await ended;
      if (isStopping) process.exitCode ||= child.exitCode ?? 0;
      else {
        const again = `npx truba ${words.map(shellWord).join(" ")}`;
        const how = child.signalCode ?? `exit code ${child.exitCode}`;
        process.stdout.write(`${name} ended with ${how}. To bring it back:\n  ${again}\n`);
      }
    }),
  );
  if (!isStopping) throw new CommandFailure("all nodes have ended");
}

function plan(options: DevOptions, flags: readonly string[]): readonly DevNode[] {
  const count = whole("--nodes", options.nodes, nodesMaxCount);
  const port = whole("--port", options.port, 65_536 - count);
  const httpPort = whole("--http-port", options.httpPort, 65_536 - count);
  const data = pathArgument("--data", options.data);
  const own = flags.find((flag) => ownFlags.test(flag));
  if (own !== undefined)
    throw badUsage(`${shown(own)} differs from node to node, so truba dev sets it`);
  return Array.from({ length: count }, (_, at) => {
    const name = `node-${at + 1}`;
    const address = `${host}:${port + at}`;
    const folder = join(data, name);
    const place = ["--data", folder, "--listen", address, "--http", `${host}:${httpPort + at}`];
    const joining = at === 0 ? [] : ["--join", `${host}:${port}`];
    const words = ["serve", "--name", name, ...place, ...joining, ...flags];
    return { name, address, isNew: !existsSync(folder), words };
  });
}

function whole(flag: string, text: string, max: number): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= max) return Number(text);
  const problem = `${flag} is ${shown(text)}; it must be a whole number from 1 to ${max}`;
  throw badUsage(problem);
}

function start(node: DevNode): Started {
  const child = spawn(
    process.execPath,
    [...process.execArgv, must(process.argv[1]), ...node.words],
    {
      stdio: ["ignore", "pipe", "pipe"],
      env: { TRUBA_LOG_LEVEL: "warn", ...process.env },
    },
  );
  createInterface(child.stderr).on("line", (line) =>
    process.stderr.write(`${node.name} | ${line}\n`),
  );
  const ready = new Promise<string | undefined>((resolve) => {
    createInterface(child.stdout).on("line", (line) => {
      const page = /ready on \S+, (http\S+),/.exec(line)?.[1];
      if (page !== undefined) resolve(`${page}/`);
    });
    child.once("close", () => resolve(undefined));
  });
  return { ...node, child, ready, ended: once(child, "close") };
}

function readyText(
  nodes: readonly Started[],
  pages: readonly string[],
  options: DevOptions,
): string {
  const rows = nodes.map(({ name, address, child }, at) => [
    name,
    address,
    must(pages[at]),
    String(child.pid),
  ]);
  return [
    `The cluster is ready, data in ${options.data}`,
    tableText(["node", "clients", "page", "process"], rows).trimEnd(),
    "Try, in another terminal:",
    `  npx truba repl -H ${host} -P ${options.port}`,
    `  npx truba status --address ${must(nodes.at(-1)).address}`,
    `  kill -9 ${must(nodes[0]).child.pid}`,
    "Stop it with Ctrl-C.",
    "",
  ].join("\n");
}

function shellWord(word: string): string {
  return /^[\w./:=,-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
