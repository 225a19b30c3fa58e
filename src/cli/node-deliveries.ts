/** The deliveries of a node to the handlers of its configuration. */
import type { Environment } from "../base/environment.ts";
import { Deliveries } from "../delivery/deliveries.ts";
import { LocalChannel, type LocalNode } from "../node/local-channel.ts";
import { HttpEndpoint } from "../server/http-endpoint.ts";
import type { ConfiguredHandler } from "./handler-settings.ts";

export function nodeDeliveries(
  node: LocalNode,
  environment: Pick<Environment, "clock" | "random" | "logger">,
  handlers: readonly ConfiguredHandler[],
): Deliveries {
  const channel = new LocalChannel(node, environment.clock, () => Promise.resolve());
  const routes = handlers.map((handler) => ({ ...handler, endpoint: new HttpEndpoint(handler) }));
  return new Deliveries(environment, channel, routes);
}
