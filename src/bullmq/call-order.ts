/**
 * Redis applies a Queue's calls in order, awaited or not. Here a removal reads before it writes, so
 * an `add` could overtake it, count as a duplicate, and be lost. Only calls that conflict wait.
 */
import { type Placed, PlacedSet } from "../base/placed-set.ts";

export class CallOrder {
  /** The calls that are under way, by their marks. */
  readonly #pending = new Map<string, Set<Promise<unknown>>>();
  /** Adds are frequent and marks are costly, so an add gets them only if a removal follows. */
  readonly #adds = new PlacedSet<
    Placed & { jobIds: readonly string[]; result: Promise<unknown> }
  >();

  add<T>(jobIds: readonly string[], call: () => Promise<T>): Promise<T> {
    const after = jobIds.map((id) => `remove ${id}`);
    after.push(jobIds.length > 0 ? "clean" : "clean unfinished");
    const result = this.#run(call, { after, marks: [] });
    if (jobIds.length === 0) return result;
    const add = { place: 0, jobIds, result };
    const forget = () => this.#adds.delete(add);
    this.#adds.add(add);
    result.then(forget, forget);
    return result;
  }

  remove<T>(id: string | undefined, call: () => Promise<T>): Promise<T> {
    for (const add of this.#adds) {
      this.#adds.delete(add);
      const marks = add.jobIds.map((jobId) => `add ${jobId}`);
      void this.#run(() => Promise.allSettled([add.result]), { after: [], marks });
    }
    return this.#run(call, { after: [`add ${id}`], marks: [`remove ${id}`] });
  }

  clean<T>(type: string, call: () => Promise<T>): Promise<T> {
    const isFinished = type === "completed" || type === "failed";
    return this.#run(call, {
      after: isFinished ? [] : ["schedulers"],
      marks: isFinished ? ["clean"] : ["clean", "clean unfinished"],
    });
  }

  scheduler<T>(id: string, call: () => Promise<T>): Promise<T> {
    const own = `scheduler ${id}`;
    return this.#run(call, { after: [own, "clean unfinished"], marks: [own, "schedulers"] });
  }

  #run<T>(
    call: () => Promise<T>,
    { after, marks }: Record<"after" | "marks", string[]>,
  ): Promise<T> {
    const pending = this.#pending;
    const earlier =
      pending.size === 0 ? [] : after.flatMap((mark) => [...(pending.get(mark) ?? [])]);
    const result = earlier.length === 0 ? call() : Promise.allSettled(earlier).then(call);
    if (marks.length === 0) return result;
    for (const mark of marks) pending.set(mark, (pending.get(mark) ?? new Set()).add(result));
    return result.finally(() => {
      for (const mark of marks) {
        const calls = pending.get(mark);
        if (calls?.delete(result) && calls.size === 0) pending.delete(mark);
      }
    });
  }
}
