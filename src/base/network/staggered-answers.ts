/** Asks a list of addresses in order of preference, without waiting for each silent one in turn. */
import { must } from "../assert.ts";
import type { Clock } from "../time/clock.ts";

/** How long an address may be silent before the others are asked, as in RFC 8305 §5. */
const headStartMs = 250;

/**
 * Asks one target after the other. As soon as one is silent for {@link headStartMs}, asks all the
 * remaining ones at once. Yields the answers as they arrive. `ask` must have its own timeout, and
 * must not reject. If the caller leaves the loop, no further target is asked.
 */
export async function* staggeredAnswers<Target, Answer>(
  clock: Clock,
  targets: readonly Target[],
  ask: (target: Target) => Promise<Answer>,
): AsyncGenerator<readonly [Target, Answer]> {
  const unasked = [...targets];
  const arrived: (readonly [Target, Answer])[] = [];
  let wake: (() => void) | undefined;
  const askOne = async (target: Target): Promise<void> => {
    arrived.push([target, await ask(target)]);
    wake?.();
  };
  const askNext = (count: number): void => {
    for (const target of unasked.splice(0, count)) void askOne(target);
  };
  const nextArrival = (): Promise<void> => new Promise((resolve) => (wake = resolve));
  for (let at = 0; at < targets.length; at++) {
    if (at === arrived.length) {
      askNext(1);
      const timer = clock.after(headStartMs, () => askNext(unasked.length));
      await nextArrival();
      timer.cancel();
    }
    yield must(arrived[at]);
  }
}
