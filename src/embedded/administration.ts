/** The methods that an embedded database has beyond those of a client. */
import { TrubaError } from "../base/errors.ts";
import { shown } from "../base/shown-value.ts";
import { optionsOf } from "../client/options.ts";
import type { Node } from "../node/node.ts";
import { finishUpgrade } from "../node/upgrade.ts";
import type { Administration } from "./embedded-truba.ts";
import type { Ports } from "./ports.ts";

export function administration(node: Node, ports: Ports): Administration {
  return {
    listen: (options) => ports.listen(options),
    metrics: () => ports.metrics(),
    async finishUpgrade(options) {
      const { without = [] } = optionsOf(options, { without: true }, "finishUpgrade");
      if (!Array.isArray(without))
        throw new TrubaError(
          "BADVALUE",
          `without is ${shown(without)}; it must be a list of names`,
        );
      return { level: await finishUpgrade(node, without) };
    },
  };
}
