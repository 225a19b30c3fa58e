/**
 * Runs each client in its own process, so that clients share no heap, compiler or event loop. This
 * file holds both the child and its parent's handle. The child runs one job at a time and returns
 * its duration.
 */

import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";

import { unreachable } from "../../../src/base/assert.ts";
import type { BrokerName, RunningServer } from "../servers.ts";
import type { Broker, Tasks } from "./broker.ts";
import { type Flow, type FlowResult, runFlow } from "./flow.ts";

// @inputs none

/** A client's job, as {@link Broker} describes. */
export type Job =
  | { readonly kind: "connect"; readonly server: RunningServer }
  | { readonly kind: "make"; readonly queue: string }
  | ({ readonly kind: "push" | "bulk" } & Tasks)
  | { readonly kind: "consume" | "work"; readonly queue: string; readonly count: number }
  | { readonly kind: "sessions"; readonly count: number; readonly bytes: number }
  | { readonly kind: "pop"; readonly queue: string }
  | { readonly kind: "close" };

type Message = Job | ({ readonly kind: "flow" } & Flow);
type Answer = { readonly result: number | FlowResult } | { readonly error: string };

/** Runs jobs for one server, in a process of their own. */
export class BrokerProcess {
  readonly #child: ChildProcess;
  readonly pid: number;

  private constructor(child: ChildProcess, pid: number) {
    this.#child = child;
    this.pid = pid;
  }

  /** Resolves when the process accepts jobs; the first must be `connect`. */
  static async start(name: BrokerName): Promise<BrokerProcess> {
    const child = fork(fileURLToPath(import.meta.url), [name], {
      execArgv: ["--import", "tsx"],
    });
    const gone = once(child, "exit").then(([code]) => {
      throw new Error(`the client of ${name} ended with ${String(code)} before it was ready`);
    });
    await Promise.race([once(child, "message"), gone]);
    const { pid } = child;
    if (pid === undefined) throw new Error(`the client of ${name} has no process id`);
    return new BrokerProcess(child, pid);
  }

  /** Does one job and resolves to its milliseconds. Rejects with the job's error. */
  async ask(job: Job): Promise<number> {
    return (await this.#send(job)) as number;
  }

  async flow(flow: Flow): Promise<FlowResult> {
    return (await this.#send({ kind: "flow", ...flow })) as FlowResult;
  }

  async #send(job: Message): Promise<number | FlowResult> {
    const answered = new Promise<Answer>((resolve, reject) => {
      const ended = (): void => reject(new Error("the client's process ended"));
      this.#child.once("exit", ended);
      this.#child.once("message", (answer) => {
        this.#child.off("exit", ended);
        resolve(answer as Answer);
      });
    });
    this.#child.send(job);
    const answer = await answered;
    if ("error" in answer) throw new Error(`${job.kind}: ${answer.error}`);
    return answer.result;
  }

  /** Ends the process. Its server may be gone already. */
  async close(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const ended = once(this.#child, "exit");
    await this.ask({ kind: "close" }).catch(() => this.#child.kill("SIGKILL"));
    await ended;
  }
}

/** Loads the one client that this process is for. */
async function connectTo(name: BrokerName, { port, program }: RunningServer): Promise<Broker> {
  switch (name) {
    case "truba":
    case "earlier":
      return (await import("./truba.ts")).TrubaBroker.connect(port, program);
    case "bullmq":
      return (await import("./bullmq.ts")).BullMqBroker.connect(port);
    case "rabbitmq":
      return (await import("./rabbitmq.ts")).RabbitMqBroker.connect(port);
    case "beanstalkd":
      return (await import("./beanstalkd.ts")).BeanstalkdBroker.connect(port);
    default:
      return unreachable(name);
  }
}

/** The jobs of one client, in its own process. */
class Runner {
  readonly #name: BrokerName;
  #broker: Broker | undefined;

  constructor(name: BrokerName) {
    this.#name = name;
  }

  async run(job: Message): Promise<number | FlowResult> {
    const start = performance.now();
    if (job.kind === "connect") {
      this.#broker = await connectTo(this.#name, job.server);
      return performance.now() - start;
    }
    return (await this.#ask(job)) ?? performance.now() - start;
  }

  async #ask(job: Exclude<Message, { kind: "connect" }>): Promise<number | FlowResult | undefined> {
    const broker = this.#broker;
    if (broker === undefined) throw new Error(`${job.kind} before connect`);
    switch (job.kind) {
      case "make":
        await broker.make(job.queue);
        return undefined;
      case "push":
        return broker.push(job);
      case "bulk":
        return broker.pushBulk(job);
      case "consume":
        return broker.consume(job.queue, job.count);
      case "work":
        return this.#able(broker.work?.(job.queue, job.count), job);
      case "sessions":
        return this.#able(broker.sessions?.(job.count, job.bytes), job);
      case "flow":
        return runFlow(broker, job);
      case "pop":
        await this.#able(broker.popOne?.(job.queue), job);
        return undefined;
      case "close":
        await broker.close();
        return undefined;
      default:
        return unreachable(job);
    }
  }

  #able<T>(done: Promise<T> | undefined, job: Job): Promise<T> {
    if (done === undefined) throw new Error(`${this.#name} cannot do ${job.kind}`);
    return done;
  }
}

function tell(message: Answer): void {
  process.send?.(message);
}

function serveJobs(name: BrokerName): void {
  const runner = new Runner(name);
  process.on("message", (message) => {
    const job = message as Message;
    runner
      .run(job)
      .then(
        (result) => tell({ result }),
        (error: unknown) =>
          tell({
            error: error instanceof Error ? (error.stack ?? error.message) : String(error),
          }),
      )
      .finally(() => {
        // A client's open handles must not keep the process alive.
        if (job.kind === "close") setImmediate(() => process.exit());
      });
  });
  // Exit when the parent process is gone.
  process.on("disconnect", () => process.exit());
  tell({ result: 0 });
}

if (process.argv[1] === fileURLToPath(import.meta.url)) serveJobs(process.argv[2] as BrokerName);
