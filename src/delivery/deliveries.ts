/**
 * Delivers due sessions and tasks to the configured HTTP handlers; see docs/reference/handlers.md.
 *
 * Every node runs delivery as an ordinary client of itself. The log grants each epoch or lease only
 * once, so the nodes need no coordination. Call `run`, and call `stop` before the node drains.
 */
import { must } from "../base/assert.ts";
import type { Environment } from "../base/environment.ts";
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { Caller } from "../client/caller.ts";
import type { Channel } from "../protocol/channel.ts";
import type { HandlerStatus } from "../protocol/node-status.ts";
import { type Courier, Dispatcher } from "./dispatcher.ts";
import type { Endpoint } from "./endpoint.ts";
import { type HandlerSettings, RemoteHandler } from "./remote-handler.ts";
import { type KindRules, SessionCourier } from "./session-courier.ts";
import { TaskCourier } from "./task-courier.ts";

/** A handler with its queue or kind. */
export type DeliveryRoute = HandlerSettings &
  (({ readonly source: "kind" } & KindRules) | { readonly source: "queue" });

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
          ? new SessionCourier(caller, handler, route)
          : new TaskCourier(caller, handler);
      return new Dispatcher(caller, handler, courier);
    });
  }

  status(): readonly HandlerStatus[] {
    return this.#dispatchers.map(({ handler }) => handler.status);
  }

  /** Replaces the signing keys of the route at this index, for all later requests. */
  protected replaceKeys(route: number, keys: readonly Buffer[]): void {
    must(this.#dispatchers[route]).handler.keys = keys;
  }

  run(): void {
    for (const dispatcher of this.#dispatchers) dispatcher.run();
  }

  /** Waits up to `graceMs` for running deliveries. The rest are aborted and use up no attempt. */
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
