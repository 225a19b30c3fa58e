/** A part of the payload benchmark: one load, which Truba and a peer get in turns. */
import type { Arena, ServerName } from "../servers.ts";
import type { Point } from "./timeline.ts";

/** One side's results in one round. */
export interface Turn {
  /** By the `figure` of the part's rows. */
  readonly figures: Readonly<Record<string, number>>;
  readonly timeline?: readonly Point[];
}

/** One line of the table. */
export interface Row {
  readonly name: string;
  readonly figure: string;
  readonly unit: string;
  /** The figure is itself the ratio that the target bounds, and is not divided by the peer's. */
  readonly isRatio?: true;
  readonly target?: { readonly atLeast: number } | { readonly atMost: number };
}

/** A server that is warm and ready for its turns. */
export interface Side {
  turn(): Promise<Turn>;
  close(): Promise<void>;
}

export interface Part {
  readonly name: string;
  readonly peer: ServerName;
  readonly rows: readonly Row[];
  /** `scale` is 1 for the full load, and less for a quick run. */
  open(arena: Arena, side: ServerName, scale: number): Promise<Side>;
}

/** The turns of each side, by round. */
export interface PartResult {
  readonly part: Pick<Part, "name" | "peer" | "rows">;
  readonly turns: Partial<Record<ServerName, Turn[]>>;
}
