/** A part of the payload benchmark: one load, which Truba and a peer get in turns. */
import type { Arena } from "../servers.ts";
import type { Figures } from "../table.ts";
import type { Point } from "./timeline.ts";

export type SideName = "truba" | "redis";

/** One side's results in one round. */
export interface Turn {
  readonly figures: Figures;
  readonly timeline?: readonly Point[];
}

/** A server that is warm and ready for its turns. */
export interface Side {
  turn(): Promise<Turn>;
  close(): Promise<void>;
}

export interface Part {
  readonly name: string;
  /** What runs on the side `redis`. */
  readonly peer: "Redis" | "BullMQ";
  /** `scale` is 1 for the full load, and less for a quick run. */
  open(arena: Arena, side: SideName, scale: number): Promise<Side>;
}

export interface PartResult {
  readonly part: Pick<Part, "name" | "peer">;
  /** The turns of each side, by round. */
  readonly turns: Readonly<Record<SideName, readonly Turn[]>>;
}
