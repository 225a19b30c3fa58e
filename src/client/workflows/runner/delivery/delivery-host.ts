/** The port through which a delivery reaches its worker (`worker.ts`). */
import type { WorkflowSettings } from "../../../../protocol/results/workflow-results.ts";
import type { CallName } from "../../../../protocol/workflow-history.ts";
import type { Abortable, Attempt } from "../../../attempt.ts";
import type { SessionKeeper } from "../../../sessions/session-keeper.ts";
import type { WorkflowFunction } from "../../context.ts";
import type { WorkflowDefinition } from "../../definition.ts";
import type { RunCache } from "../../run-cache.ts";
import type { SharedOutput } from "../work/shared-output.ts";

export interface DeliveryHost {
  readonly keeper: SessionKeeper;
  readonly definition: WorkflowDefinition;
  readonly code: WorkflowFunction;
  readonly settings: WorkflowSettings;
  readonly sharedOutput: SharedOutput;
  readonly cache: RunCache;
  /** False once the worker stops: no further step starts. */
  isTaking(): boolean;
  isClosed(): boolean;
  readonly attempt: (holders: readonly Abortable[], timeoutMs: number | undefined) => Attempt;
  /** The delay of a run that is blocked for the n-th time in a row. */
  blockedDelayMs(times: number): number;
  report(error: unknown, id: string, call?: CallName): void;
  reportUnconfirmed(error: unknown, id: string): void;
  warnRarely(topic: string, text: string, pauseMs?: number): void;
}
