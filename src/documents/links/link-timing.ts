/** A link's round trip and the peer's clock, as measured by the last ping. */
import type { Clock } from "../../base/time/clock.ts";

export class LinkTiming {
  roundTripMs: number | null = null;
  /** The peer's wall clock minus this node's. */
  skewMs: number | null = null;

  /** Handles a pong. `at` is when the ping was sent, and `wallMs` is the peer's time. */
  answered({ at, wallMs }: { readonly at: number; readonly wallMs: number }, clock: Clock): void {
    const roundTripMs = clock.monotonicMs() - at;
    if (roundTripMs < 0) return;
    this.roundTripMs = roundTripMs;
    this.skewMs = Math.round(wallMs + roundTripMs / 2 - clock.wallMs());
  }
}
