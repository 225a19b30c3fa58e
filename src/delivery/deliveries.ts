/**
 * Brings due sessions and tasks to the handlers of the configuration: see docs/guides/handlers.md.
 *
 * Delivery is an ordinary client of its own node, and every node runs it. The log hands out each
 * epoch or lease once, so nodes need no coordination. Call `run`, then `stop` before the node
 * drains.
 */
import { must } from "../base/assert.ts";
import type { Environment } from "../base/environment.ts";
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { Caller } from "../client/caller.ts";
import type { Channel } from "../client/channel.ts";
import { type Courier, Dispatcher } from "./dispatcher.ts";
import type { Endpoint } from "./endpoint.ts";
import { type HandlerSettings, type HandlerStatus, RemoteHandler } from "./remote-handler.ts";
import { SessionCourier } from "./session-courier.ts";
import { TaskCourier } from "./task-courier.ts";

/** A handler with its source. A kind's silence says how often a session needs a sign of life. */
export type DeliveryRoute = HandlerSettings &
  ({ readonly source: "kind"; readonly silenceMs: number } | { readonly source: "queue" });

export class Deliveries {
  readonly #caller: Caller;
  readonly #dispatchers: readonly Dispatcher<unknown>[];

  /** The channel and the endpoints are closed by {@link stop}. */
  constructor(
    { clock, random, logger }: Pick<Environment, "clock" | "random" | "logger">,
    channel: Channel,
    routes: readonly (DeliveryRoute & { readonly endpoint: Endpoint })[],
  ) {
    const timeoutMs = limits.clientTimeoutMs;
    const caller = new Caller({ channel, clock, random, logger, timeoutMs });
    this.#caller = caller;
    this.#dispatchers = routes.map((route) => {
      const handler = new RemoteHandler(caller, route, route.endpoint);
      const courier: Courier<unknown> =
        route.source === "kind"
          ? new SessionCourier(caller, handler, route.silenceMs)
          : new TaskCourier(caller, handler);
      return new Dispatcher(caller, handler, courier);
    });
  }

  status(): readonly HandlerStatus[] {
    return this.#dispatchers.map(({ handler }) => handler.status);
  }

  /** Later requests to the handler of the route with this index are signed with `keys`. */
  protected replaceKeys(route: number, keys: readonly Buffer[]): void {
    must(this.#dispatchers[route]).handler.keys = keys;
  }

  run(): void {
    for (const dispatcher of this.#dispatchers) dispatcher.run();
  }

  /** Lets deliveries finish for up to `graceMs`. The rest is dropped, and returns uncounted. */
  async stop(graceMs: number): Promise<void> {
    const { clock, channel } = this.#caller;
    await new Promise<void>((resolve) => {
      const timer = clock.after(graceMs, resolve);
      void Promise.all(this.#dispatchers.map((dispatcher) => dispatcher.drain())).then(() => {
        timer.cancel();
        resolve();
      });
    });
    const error = new TrubaError("SHUTTINGDOWN", "the node is stopping");
    for (const dispatcher of this.#dispatchers) dispatcher.stop(error);
    await channel.close();
  }
}
