/** Temporal's development server, on a file of SQLite that is synced at every commit. */
import { spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { freePort } from "../../../test/support/resources.ts";

type Connector = { connect(options: { address: string }): Promise<unknown> };

interface ClientPackage {
  readonly Connection: Connector;
  readonly Client: new (options: object) => {
    readonly workflow: { execute(name: string, options: object): Promise<unknown> };
  };
}

interface WorkerPackage {
  readonly NativeConnection: Connector;
  readonly DefaultLogger: new (level: string) => object;
  readonly Runtime: { install(options: object): void };
  readonly Worker: { create(options: object): Promise<{ run(): Promise<void>; shutdown(): void }> };
}

/** Local activities would be faster, but their results are not durable before the next one runs. */
const workflowSource = `
  import { proxyActivities } from "@temporalio/workflow";
  const { charge, reserve, ship } = proxyActivities({ startToCloseTimeout: "1m" });
  export const order = async (input) => ship(await reserve(await charge(input)));`;

export function hasTemporal(peers: string): boolean {
  const hasWorker = existsSync(join(peers, "node_modules/@temporalio/worker"));
  return hasWorker && spawnSync("temporal", ["--version"]).status === 0;
}

export async function openTemporal(
  { peers, folder }: { peers: string; folder: string },
  activities: object,
) {
  mkdirSync(folder);
  symlinkSync(resolve(peers, "node_modules"), join(folder, "node_modules"));
  const workflowsPath = join(folder, "workflows.js");
  writeFileSync(workflowsPath, workflowSource);
  const address = await startServer(folder);
  const require = createRequire(resolve(peers, "package.json"));
  const { Client, Connection } = require("@temporalio/client") as ClientPackage;
  const sdk = require("@temporalio/worker") as WorkerPackage;
  sdk.Runtime.install({ logger: new sdk.DefaultLogger("ERROR") });
  const { workflow } = new Client({ connection: await Connection.connect({ address }) });
  const connection = await sdk.NativeConnection.connect({ address });
  const taskQueue = "orders";
  const worker = await sdk.Worker.create({ connection, taskQueue, workflowsPath, activities });
  const working = worker.run();
  return {
    run: (input: number) =>
      workflow.execute("order", { taskQueue, workflowId: randomUUID(), args: [input] }),
    close() {
      worker.shutdown();
      return working;
    },
  };
}

/** Resolves with its address. It ends with this process. */
async function startServer(folder: string): Promise<string> {
  const port = await freePort();
  const flags = [
    "--headless",
    "--ip=127.0.0.1",
    `--port=${port}`,
    "--log-level=never",
    `--db-filename=${join(folder, "temporal.db")}`,
    "--sqlite-pragma=journal_mode=WAL",
    "--sqlite-pragma=synchronous=FULL",
    // Otherwise it asks its vendor for newer versions.
    "--dynamic-config-value=frontend.enableServerVersionCheck=false",
  ];
  const server = spawn("temporal", ["server", "start-dev", ...flags], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  process.once("exit", () => server.kill("SIGKILL"));
  const ended = once(server, "exit").then(() => Promise.reject(new Error("Temporal has ended")));
  // It prints its addresses once it serves.
  await Promise.race([once(server.stdout, "data"), ended]);
  return `127.0.0.1:${port}`;
}
