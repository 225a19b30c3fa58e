/** Starts each side's server and application. Every server listens on loopback only. */
import { chmodSync, mkdtempSync } from "node:fs";
import { availableParallelism } from "node:os";
import { resolve } from "node:path";
import { must, unreachable } from "../../../src/base/assert.ts";
import { libraryBeside, main } from "../../../test/support/build.ts";
import { PostgresServer } from "../../../test/support/postgres/postgres-server.ts";
import { freePort } from "../../../test/support/resources.ts";
import { MeasuredProcess } from "../measured-process.ts";
import { redisArguments } from "../redis.ts";
import { Arena } from "../servers.ts";
import { type Environment, Syncs, shimEnvironment } from "../sync-shim.ts";
import type { Application } from "./cells.ts";
import { type Server, loopback } from "./library.ts";
import { restateProgram } from "./packages.ts";
import type { SideSetup, Subject } from "./side-process.ts";
import { type Entrant, type ServerKind, isPeer, sides } from "./sides.ts";

interface StageOptions {
  readonly peers: string | undefined;
  /** The least duration of a sync. */
  readonly syncMs: number;
}

export class Stage implements AsyncDisposable {
  readonly #options: StageOptions;
  readonly #arena = new Arena();
  readonly #started: AsyncDisposable[] = [];
  /** After a signal nothing can be awaited, but each disposal begins by signalling its process. */
  readonly #onExit = (): void => this.#started.forEach((each) => void each[Symbol.asyncDispose]());

  constructor(options: StageOptions) {
    this.#options = options;
    // PostgreSQL may run as another user.
    chmodSync(this.#arena.directory, 0o711);
    process.prependOnceListener("exit", this.#onExit);
  }

  async start({ name, against: program = main }: Entrant, subject: Subject): Promise<Application> {
    const { directory } = this.#arena;
    const environment = shimEnvironment(directory);
    const kind = sides[name].server;
    const server = kind && (await this.#startServer(kind, program, environment));
    const code = isPeer(name) ? must(this.#options.peers) : libraryBeside(program);
    const argument: SideSetup = {
      name,
      subject,
      place: { code, data: this.#freshFolder(), server },
    };
    const source = new URL("side-process.ts", import.meta.url);
    const application: Application = await MeasuredProcess.start({
      source,
      directory,
      environment,
      argument,
    });
    this.#started.push(application);
    new Syncs(environment).slowTo(this.#options.syncMs);
    return application;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const each of this.#started.toReversed()) await each[Symbol.asyncDispose]();
    process.off("exit", this.#onExit);
    await this.#arena.close();
  }

  async #startServer(kind: ServerKind, truba: string, shim: Environment): Promise<Server> {
    const [port, data] = [await freePort(), this.#freshFolder()];
    const launch = async (file: string, args: string[], variables = shim): Promise<Server> => {
      const environment = { PATH: process.env["PATH"], HOME: data, ...variables };
      return { port, pid: await this.#arena.launch({ file, args, data, environment, port }) };
    };
    switch (kind) {
      case "truba": {
        const listen = `--listen=${loopback}:${port}`;
        return launch(process.execPath, [truba, "serve", `--data=${data}`, listen, "--http=off"]);
      }
      case "redis":
        return launch("redis-server", redisArguments(port, data));
      case "redis-everysec":
        return launch("redis-server", [...redisArguments(port, data), "--appendfsync", "everysec"]);
      case "nats": {
        const address = [`--addr=${loopback}`, `--port=${port}`];
        return launch("nats-server", [...address, "--jetstream", `--store_dir=${data}`]);
      }
      case "restate": {
        const adminPort = await freePort();
        const variables = restateVariables({ port, adminPort, nodePort: await freePort() });
        const address = [
          "--listen-mode=tcp",
          `--bind-ip=${loopback}`,
          `--advertised-host=${loopback}`,
        ];
        const program = restateProgram(must(this.#options.peers));
        return {
          ...(await launch(program, [...address, "--log-filter=error"], variables)),
          adminPort,
        };
      }
      case "postgres": {
        const server = await PostgresServer.create({
          parent: this.#arena.directory,
          environment: shim,
        });
        this.#started.push(server);
        return { port: server.port, pid: server.pid };
      }
      default:
        return unreachable(kind);
    }
  }

  #freshFolder(): string {
    return mkdtempSync(resolve(this.#arena.directory, "data-"));
  }
}

function restateVariables(ports: {
  port: number;
  adminPort: number;
  nodePort: number;
}): Environment {
  return {
    // By default the server reports its use to its vendor.
    RESTATE_DISABLE_TELEMETRY: "true",
    DO_NOT_TRACK: "1",
    // The default of 24 would split its batches on a small machine.
    RESTATE_DEFAULT_NUM_PARTITIONS: String(availableParallelism()),
    RESTATE_INGRESS__BIND_PORT: String(ports.port),
    RESTATE_ADMIN__BIND_PORT: String(ports.adminPort),
    RESTATE_BIND_PORT: String(ports.nodePort),
  };
}
