/** Says why this node does not deliver to the HTTP handler of a queue or kind. */
import type { HandlerStatus } from "../../src/protocol/node-status.ts";
import { useStatus } from "../node-context.ts";
import { Notice } from "../parts/layout.tsx";

export function HandlerNotice({ source, name }: Pick<HandlerStatus, "source" | "name">) {
  const handler = useStatus().handlers.find((each) => each.source === source && each.name === name);
  if (handler === undefined || handler.up) return null;
  return (
    <Notice>
      The handler is slowed or paused: {handler.reason}. Delivery recovers by itself once this is
      fixed.
    </Notice>
  );
}
