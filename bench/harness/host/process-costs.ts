/** What a standalone server costs when it is idle or its disk stalls, and what loading the library costs. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync } from "node:fs";
import { connect as connectSocket } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type * as truba from "../../../src/index.ts";
import { libraryBeside } from "../../../test/support/build.ts";
import { freePort } from "../../../test/support/resources.ts";
import type { Arena } from "../servers.ts";
import { Syncs, shimEnvironment } from "../sync-shim.ts";
import type { Figures } from "../table.ts";

const host = "127.0.0.1";

export class StandaloneServer implements Disposable {
  readonly #program: string;
  readonly #pid: number;
  readonly #port: number;
  readonly #syncs: Syncs;

  private constructor(program: string, pid: number, port: number, syncs: Syncs) {
    this.#program = program;
    this.#pid = pid;
    this.#port = port;
    this.#syncs = syncs;
  }

  /** With default settings, so it also serves HTTP. */
  static async start(arena: Arena, program: string): Promise<StandaloneServer> {
    const data = mkdtempSync(join(arena.directory, "data-"));
    const [port, httpPort] = [await freePort(), await freePort()];
    const environment = { PATH: process.env["PATH"], ...shimEnvironment(arena.directory) };
    const flags = [`--data=${data}`, `--listen=${host}:${port}`, `--http=${host}:${httpPort}`];
    const args = [program, "serve", ...flags];
    const pid = await arena.launch({ file: process.execPath, args, data, environment, port });
    return new StandaloneServer(program, pid, port, new Syncs(environment));
  }

  async idle(seconds: number): Promise<Figures> {
    const before = this.#wakeUps();
    await sleep(1_000 * seconds);
    return { "wake-ups [/min]": (60 * (this.#wakeUps() - before)) / seconds };
  }

  /** One client awaits each push, while another sends PING. The disk stalls twice in a row. */
  async stalls(stallMs: number, warmCount: number): Promise<Figures> {
    const { connect } = (await import(libraryBeside(this.#program))) as typeof truba;
    await using db = await connect(`${host}:${this.#port}`);
    const jobs = db.queue("default");
    for (let count = 0; count < warmCount; count++) await jobs.push("job");
    const socket = connectSocket(this.#port, host);
    const longestPingMs = async (): Promise<number> => {
      const push = { isDone: false };
      let longestMs = 0;
      this.#syncs.stall(stallMs);
      const pushed = jobs.push("job").finally(() => (push.isDone = true));
      while (!push.isDone) {
        const startMs = performance.now();
        socket.write("*1\r\n$4\r\nPING\r\n");
        await once(socket, "data");
        longestMs = Math.max(longestMs, performance.now() - startMs);
        await sleep(5);
      }
      await pushed;
      return longestMs;
    };
    try {
      return {
        "longest PING [ms]": await longestPingMs(),
        "longest PING in the next stall [ms]": await longestPingMs(),
      };
    } finally {
      socket.destroy();
    }
  }

  [Symbol.dispose](): void {
    process.kill(this.#pid, "SIGKILL");
  }

  /** The times that any of its threads has gone to sleep. */
  #wakeUps(): number {
    let count = 0;
    for (const thread of readdirSync(`/proc/${this.#pid}/task`)) {
      const status = readFileSync(`/proc/${this.#pid}/task/${thread}/status`, "latin1");
      count += Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(status)?.[1]);
    }
    return count;
  }
}

/** In a new process, without the start of Node itself. */
export function loadingCosts(library: string, data: string): Figures {
  const source = `
    const start = process.cpuUsage();
    const usedMs = () => { const { user, system } = process.cpuUsage(start); return (user + system) / 1e3; };
    const { open } = await import(process.argv[1]);
    const importMs = usedMs();
    const db = await open(process.argv[2], { shared: true });
    console.log(JSON.stringify({ "CPU of the import [ms]": importMs, "CPU with an open [ms]": usedMs() }));
    await db.close();`;
  const args = ["--input-type=module", "--eval", source, library, data];
  return JSON.parse(execFileSync(process.execPath, args, { encoding: "utf8" })) as Figures;
}
