/** The schedules of one queue, session kind or workflow. */
import { present } from "../base/present.ts";
import { guardMethods } from "../base/surplus-arguments.ts";
import type { RequestOf } from "../protocol/verbs/requests.ts";
import type { ScheduleInfo, Fired, ScheduleFields } from "../protocol/results/schedule-results.ts";
import {
  type Caller,
  type CallLimits,
  limitNames,
  listNames,
  type ListOptions,
  writeNames,
  type WriteOptions,
} from "./caller.ts";
import { nameGiven, type NamesOf, optionsOf } from "./options.ts";
import {
  scheduleFields,
  scheduleNames,
  schedulePayload,
  type ScheduleSettings,
} from "./schedule-settings.ts";
import { readable, type ReadableValue, type ValueCodec, withDecoded } from "./values.ts";
import { defineWhereAvailable } from "./workflows/define.ts";

/** Options of `create`. */
export interface ScheduleOptions extends ScheduleSettings, WriteOptions {
  /** Counts the due times from now and drops missed ones, as if the timing had changed. */
  readonly restart?: boolean | undefined;
}

const createNames: NamesOf<ScheduleOptions> = { ...scheduleNames, restart: true, ...writeNames };

/** A schedule with its value. */
export interface SeenSchedule<Out> extends ScheduleFields, ReadableValue {
  /** Throws TrubaError BADVALUE if it does not fit the schema. */
  readonly value: Out;
}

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
   * Creates a schedule (true) or replaces it (false). A schedule whose timing stays the same keeps
   * its next due time. It stays until it is deleted, unlike the `schedules` of a definition.
   * @example await emails.schedules.create("digest", { to: "ann" }, { cron: "0 8 * * MON" });
   */
  async create(name: string, value: In, options: ScheduleOptions): Promise<boolean> {
    const given = optionsOf(options, createNames, "create");
    const { signal, requestId: _, ...settings } = given;
    const fields = { ...scheduleFields(settings), ...this.#named(name) };
    const define = () =>
      this.#defining && defineWhereAvailable(this.#caller, this.#defining, { signal });
    const encoded = this.#caller.unready.checked(schedulePayload(this.#values, value), signal);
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

  #named(name: string): RequestOf<"schedule.get"> {
    return { schedule: nameGiven(name, "the name of a schedule"), ...this.#target };
  }
}
