/** The server context of a node inside an application. It loads no HTTP code. */
import type { Logger } from "../base/logger.ts";
import type { Address } from "../base/network/network.ts";
import { SystemClock } from "../base/time/system-clock.ts";
import { version } from "../base/version.ts";
import type { Node } from "../node/node.ts";
import type { Access } from "./access.ts";
import { NodeConsole } from "./console/node-console.ts";
import { connectionBounds, openFilesMax } from "./open-files.ts";
import { processFacts } from "./status/process-facts.ts";
import { ServerContext } from "./server-context.ts";

export function embeddedContext(parts: {
  readonly node: Node;
  readonly logger: Logger;
  readonly advertised?: Address;
  readonly access?: Access;
}): ServerContext {
  const context = new ServerContext({
    advertised: { host: "localhost", port: 0 },
    ...parts,
    processFacts,
    // Client timeouts use real time, even if the node has a custom clock.
    clock: new SystemClock(),
    version,
    connectionsMaxCount: connectionBounds(openFilesMax()).clients,
  });
  context.mounts = new NodeConsole(context);
  return context;
}
