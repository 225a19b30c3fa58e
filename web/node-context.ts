/** What every view knows: the node's last status, and the rights of the token. */
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { must } from "../src/base/assert.ts";
import type { NodeStatus } from "../src/protocol/node-status.ts";

export interface KnownNode {
  readonly status: NodeStatus;
  /** Log time minus this browser's time. Leases and delays go by log time. */
  readonly clockOffsetMs: number;
}

export const NodeContext = createContext<KnownNode | undefined>(undefined);

export function useStatus(): NodeStatus {
  return must(useContext(NodeContext)).status;
}

/** A function that tells the log time. */
export function useClock(): () => number {
  const { clockOffsetMs } = must(useContext(NodeContext));
  return () => Date.now() + clockOffsetMs;
}

export function useNowMs(): number {
  return useClock()();
}

/** Whether the token has this role. It only hides buttons: the node checks each request. */
export function useRole(needed: "write" | "admin"): boolean {
  const role = useStatus().token?.role ?? "admin";
  return role === "admin" || role === needed;
}
