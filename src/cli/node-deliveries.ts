/** Delivers tasks and sessions to the HTTP handlers in a node's configuration. */
import { must } from "../base/assert.ts";
import type { Environment } from "../base/environment.ts";
import { Deliveries } from "../delivery/deliveries.ts";
import { LocalChannel, type LocalNode } from "../node/local-channel.ts";
import { HttpEndpoint } from "../server/http-endpoint.ts";
import type { ConfiguredHandler } from "./config/handler-settings.ts";

export class NodeDeliveries extends Deliveries {
  readonly #endpoints: readonly HttpEndpoint[];

  constructor(
    node: LocalNode,
    environment: Pick<Environment, "clock" | "random" | "logger">,
    handlers: readonly ConfiguredHandler[],
  ) {
    const channel = new LocalChannel(node, environment.clock, () => Promise.resolve());
    channel.via = "handler";
    const routes = handlers.map((handler) => ({ ...handler, endpoint: new HttpEndpoint(handler) }));
    super(environment, channel, routes);
    this.#endpoints = routes.map(({ endpoint }) => endpoint);
  }

  /**
   * Replaces the secrets for future requests. `handlers` must match the constructor's, in order.
   */
  replaceSecrets(handlers: readonly ConfiguredHandler[]): void {
    for (const [at, handler] of handlers.entries()) {
      this.replaceKeys(at, handler.keys);
      must(this.#endpoints[at]).replace(handler);
    }
  }
}
