import type { Truba } from "truba";
import type * as bull from "truba/bullmq";

export * from "truba/bullmq";
export const db: Promise<Truba>;
export const Queue: bull.BullMq["Queue"];
export const Worker: bull.BullMq["Worker"];
export const QueueEvents: bull.BullMq["QueueEvents"];
type Any = bull.Untyped;
export type Queue<D = Any, R = Any, N extends string = string> = bull.Queue<D, R, N>;
export type Worker<D = Any, R = Any, N extends string = string> = bull.Worker<D, R, N>;
export type QueueEvents = bull.QueueEvents;
