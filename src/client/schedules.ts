/** The schedules of one queue, session kind or workflow. */
import { present } from "../base/present.ts";
import { guardMethods } from "../base/surplus-arguments.ts";
import type { Int64, RequestOf } from "../protocol/verbs/requests.ts";
import type { ScheduleInfo, Fired, ScheduleFields } from "../protocol/results/schedule-results.ts";
import type { BackoffOptions } from "./backoff.ts";
import {
  type Caller,
  type CallLimits,
  limitNames,
  listNames,
  type ListOptions,
  writeNames,
  type WriteOptions,
} from "./caller.ts";
import { type Duration, momentMs, optionalMs, type Time } from "./duration.ts";
import { jsonText } from "./json-value.ts";
import { nameGiven, type NamesOf, optionsOf } from "./options.ts";
import { type KeepRule, profileFields } from "./queues/queue-options.ts";
import {
  pooledBytes,
  readable,
  type ReadableValue,
  type ValueCodec,
  withDecoded,
} from "./values.ts";
import { defineWhereAvailable } from "./workflows/define.ts";

/** Options of `create`. One of `cron`, `every` and `at` is required. */
export interface ScheduleOptions extends WriteOptions {
  /** `[second] minute hour day month weekday`, or a name such as `@daily`. */
  readonly cron?: string | undefined;
  /** IANA time zone of `cron`. Default UTC. */
  readonly timeZone?: string | undefined;
  /**
   * Fires once for local times that daylight saving skips or repeats, unless `cron` matches every
   * hour. By default, only a pattern without `*` or a step in its time of day does so.
   */
  readonly fixedTimes?: boolean | undefined;
  /** An interval of at least 1 s. The first due time is one interval after the creation. */
  readonly every?: Duration | undefined;
  /** Makes the due times of `every` its multiples since 1970. */
  readonly aligned?: boolean | undefined;
  /** A single due time: a `Time`, RFC 3339, or milliseconds since 1970. */
  readonly at?: Time | string | number | undefined;
  /** Which missed due times fire: none, the latest one (default), or all. */
  readonly catchUp?: ScheduleInfo["catchUp"] | undefined;
  /**
   * `"skip"` does not fire while the last firing's task, session or run is unfinished, and
   * `"coalesce"` while its task has not begun. Default `"allow"`.
   */
  readonly overlap?: "allow" | "skip" | "coalesce" | undefined;
  /** Also fires now, if the schedule is new or its timing changes. */
  readonly immediately?: boolean | undefined;
  /** Counts the due times from now and drops missed ones, as if the timing had changed. */
  readonly restart?: boolean | undefined;
  /** A placeholder in the value. Its first occurrence is replaced by the due time, in RFC 3339. */
  readonly placeholder?: string | undefined;
  /** The priority of the pushed tasks. Default 0. */
  readonly priority?: Int64 | undefined;
  /** The name of the pushed tasks. */
  readonly name?: string | undefined;
  /** Their metadata. */
  readonly metadata?: string | undefined;
  /** Whether they are kept once they are done, as in `push`. */
  readonly keepDone?: KeepRule | undefined;
  /** Whether they are kept once they are dead, as in `push`. */
  readonly keepDead?: KeepRule | undefined;
  /** Overrides the queue's `maxDeliveries` for these tasks. */
  readonly maxDeliveries?: number | undefined;
  /** Overrides the queue's `maxLosses` for these tasks. */
  readonly maxLosses?: number | undefined;
  /** Overrides the worker's `backoff` for these tasks. */
  readonly backoff?: BackoffOptions | undefined;
  /** The group of the tasks or runs, so that they run one at a time. */
  readonly group?: string | undefined;
}

const createNames: NamesOf<ScheduleOptions> = {
  cron: true,
  timeZone: true,
  every: true,
  aligned: true,
  at: true,
  overlap: true,
  fixedTimes: true,
  immediately: true,
  restart: true,
  catchUp: true,
  placeholder: true,
  priority: true,
  name: true,
  metadata: true,
  keepDone: true,
  keepDead: true,
  maxDeliveries: true,
  maxLosses: true,
  backoff: true,
  group: true,
  ...writeNames,
};

/** A schedule with its value. */
export interface SeenSchedule<Out> extends ScheduleFields, ReadableValue {
  /** Throws TrubaError BADVALUE if it does not fit the schema. */
  readonly value: Out;
}

export const sharedByFirings = "of a schedule's value, which all its firings would share";

type ScheduleOwner = Pick<RequestOf<"schedule.get">, "queue" | "kind" | "workflow">;

/** Schedules push a task, open a session for its handler or start a run, once at each due time. */
export class Schedules<In, Out = In> {
  static {
    guardMethods(this, "schedules");
  }

  readonly #target: ScheduleOwner;
  readonly #values: ValueCodec<In, Out>;
  readonly #caller: Caller;
  readonly #defining: RequestOf<"workflow.define"> | undefined;

  /** `defining` creates the workflow, in case none of its workers has run yet. */
  constructor(
    target: ScheduleOwner,
    values: ValueCodec<In, Out>,
    caller: Caller,
    defining?: RequestOf<"workflow.define">,
  ) {
    this.#defining = defining;
    this.#target = target;
    this.#values = values;
    this.#caller = caller;
  }

  /**
   * Creates a schedule (true) or replaces it (false). Every instance of a program may call it at
   * each start: a schedule whose timing stays the same keeps its next due time.
   * @example await emails.schedules.create("digest", { to: "ann" }, { cron: "0 8 * * MON" });
   */
  async create(name: string, value: In, options: ScheduleOptions): Promise<boolean> {
    const given = optionsOf(options, createNames, "create");
    const {
      at,
      every,
      signal,
      requestId: _,
      backoff: __,
      keepDone: _done,
      keepDead: _dead,
      ...settings
    } = given;
    const fields = {
      ...present(settings),
      ...profileFields(given),
      ...this.#named(name),
      ...(at === undefined ? {} : { atMs: momentMs(at, "at") }),
      ...present({ everyMs: optionalMs(every, "every") }),
    };
    const define = () =>
      this.#defining && defineWhereAvailable(this.#caller, this.#defining, { signal });
    const encoded = this.#caller.unready.checked(this.#encode(value), signal);
    const ready = Promise.resolve(encoded).then(async (payload) => ({
      request: { ...fields, payload },
      refusal: await define(),
    }));
    const { created } = await this.#caller.callInTurn(
      "schedule.create",
      this.#named(name),
      ready.then(({ request }) => request),
      given,
    );
    // Only the schedule's partition needs the definition, and it may have just become available.
    if ((await ready).refusal !== undefined) await define();
    return created;
  }

  /**
   * Reads a schedule. Rejects with NOSCHEDULE if it is missing, as do `pause`, `resume` and `run`.
   * @example const { cron, value } = await emails.schedules.get("digest");
   */
  async get(name: string, options?: CallLimits): Promise<SeenSchedule<Out>> {
    const given = optionsOf(options, limitNames, "get");
    const { payload, ...info } = await this.#caller.call("schedule.get", this.#named(name), given);
    return readable(await withDecoded(info, "value", this.#values, payload), payload);
  }

  /**
   * Lists the schedules, sorted by name.
   * @example const failing = (await emails.schedules.list()).filter(({ error }) => error);
   */
  async list(options?: ListOptions): Promise<readonly ScheduleInfo[]> {
    const { signal, ...page } = optionsOf(options, listNames, "list");
    const request = { ...present(page), ...this.#target };
    return (await this.#caller.call("schedule.list", request, { signal })).schedules;
  }

  /**
   * Pauses a schedule, so that it does not fire. False if it was paused already.
   * @example await emails.schedules.pause("digest");
   */
  async pause(name: string, options?: WriteOptions): Promise<boolean> {
    const given = optionsOf(options, writeNames, "pause");
    return (await this.#caller.call("schedule.pause", this.#named(name), given)).changed;
  }

  /**
   * Resumes firing; false if it was not paused. A repeating schedule continues from now, and a
   * single due time in the past counts as missed.
   * @example await emails.schedules.resume("digest");
   */
  async resume(name: string, options?: WriteOptions): Promise<boolean> {
    const given = optionsOf(options, writeNames, "resume");
    return (await this.#caller.call("schedule.resume", this.#named(name), given)).changed;
  }

  /**
   * Fires a schedule once now, even a paused one, without changing its due times. Resolves with the
   * `task`, the `session` or the run's `id`. Rejects with EXISTS if `overlap` forbids a firing now.
   * @example const { task } = await emails.schedules.run("digest");
   */
  async run(name: string, options?: WriteOptions): Promise<Fired> {
    const given = optionsOf(options, writeNames, "run");
    return this.#caller.call("schedule.run", this.#named(name), given);
  }

  /**
   * Deletes a schedule, but not its tasks, sessions or runs. True if it existed.
   * @example await emails.schedules.delete("digest");
   */
  async delete(name: string, options?: WriteOptions): Promise<boolean> {
    const given = optionsOf(options, writeNames, "delete");
    return (await this.#caller.call("schedule.delete", this.#named(name), given)).deleted;
  }

  async #encode(value: In): Promise<Uint8Array> {
    const values = this.#values;
    if (values.constantText === undefined) return values.encode(value);
    const json = jsonText(value, "the value of the schedule");
    return pooledBytes((await values.constantText(json, sharedByFirings)) ?? json);
  }

  #named(name: string): RequestOf<"schedule.get"> {
    return { schedule: nameGiven(name, "the name of a schedule"), ...this.#target };
  }
}
