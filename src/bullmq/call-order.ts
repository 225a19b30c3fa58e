/**
 * Redis applies a Queue's calls in order, awaited or not. Here a removal reads before it writes, so
 * an `add` could overtake it, count as a duplicate, and be lost. Only calls that conflict wait.
 */
import { type Placed, PlacedSet } from "../base/placed-set.ts";
import type { JobsOptions } from "./option-types.ts";

export class CallOrder {
  /** The calls that are under way, by their marks. */
  readonly #pending = new Map<string, { count: number; ended?: Promise<unknown> }>();
  /** Adds are frequent and marks are costly, so an add gets them only if a removal follows. */
  readonly #adds = new PlacedSet<
    Placed & { jobIds: readonly string[]; result: Promise<unknown> }
  >();
  /** Resolves when the last add that had to wait has begun. Later adds must not overtake it (P11). */
  #lateAdd: Promise<void> | undefined;

  add<T>(jobs: readonly { opts: JobsOptions }[], call: () => Promise<T>): Promise<T> {
    const jobIds = jobs.map(({ opts }) => opts.jobId).filter((id) => id !== undefined);
    const after = jobIds.map((id) => `remove ${id}`);
    after.push(jobIds.length > 0 ? "clean" : "clean unfinished");
    // Any job may hold the deduplication id.
    if (jobs.some(({ opts }) => opts.deduplication)) after.push("remove", "clean");
    const isLate =
      this.#pending.size > 0 &&
      (this.#lateAdd !== undefined || after.some((mark) => this.#pending.has(mark)));
    const result = isLate ? this.#addLate(call, after) : call();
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
    return this.#run(call, { after: [`add ${id}`], marks: ["remove", `remove ${id}`] });
  }

  /** A retry or a promotion, which changes the cleans that the job falls under. */
  move<T>(call: () => Promise<T>): Promise<T> {
    return this.#run(call, { after: ["clean"], marks: ["move"] });
  }

  pause<T>(call: () => Promise<T>): Promise<T> {
    return this.#run(call, { after: ["resume"], marks: ["pause"] });
  }

  resume<T>(call: () => Promise<T>): Promise<T> {
    return this.#run(call, { after: ["pause", "remove", "clean unfinished"], marks: ["resume"] });
  }

  clean<T>(type: string, call: () => Promise<T>): Promise<T> {
    const isFinished = type === "completed" || type === "failed";
    return this.#run(call, {
      after: isFinished ? ["move"] : ["move", "late add", "schedulers"],
      marks: isFinished ? ["clean"] : ["clean", "clean unfinished"],
    });
  }

  scheduler<T>(id: string, call: () => Promise<T>): Promise<T> {
    const own = `scheduler ${id}`;
    return this.#run(call, { after: [own, "clean unfinished"], marks: [own, "schedulers"] });
  }

  #addLate<T>(call: () => Promise<T>, after: string[]): Promise<T> {
    const earlierAdd = this.#lateAdd;
    const { promise: begun, resolve: begin } = Promise.withResolvers<void>();
    this.#lateAdd = begun;
    const add = (): Promise<T> => {
      if (this.#lateAdd === begun) this.#lateAdd = undefined;
      begin();
      return call();
    };
    return this.#run(add, { after, marks: ["late add"] }, earlierAdd);
  }

  #run<T>(
    call: () => Promise<T>,
    { after, marks }: Record<"after" | "marks", string[]>,
    alsoAfter?: Promise<unknown>,
  ): Promise<T> {
    const pending = this.#pending;
    const earlier = after.flatMap((mark) => pending.get(mark)?.ended ?? []);
    if (alsoAfter !== undefined) earlier.push(alsoAfter);
    const result = earlier.length === 0 ? call() : Promise.all(earlier).then(call);
    for (const mark of marks) {
      const calls = pending.get(mark) ?? { count: 0 };
      const { ended } = calls;
      const end = () => {
        if (--calls.count === 0) pending.delete(mark);
        return ended;
      };
      calls.count++;
      calls.ended = result.then(end, end);
      pending.set(mark, calls);
    }
    return result;
  }
}
