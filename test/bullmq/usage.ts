/** Finds the supported names that no scenario uses, by watching the scenarios on the real BullMQ. */
import type { EventEmitter } from "node:events";
import { mock } from "node:test";
import { jobFields } from "./observation.ts";
import type { Classes, System } from "./stage.ts";
import { events, members, options } from "./supported-names.ts";

type Method = (this: unknown, ...values: unknown[]) => unknown;

export class Usage {
  readonly #used = new Set<string>();

  /** The calls that BullMQ makes itself do not count. `mock.restoreAll` ends the watch of Job. */
  watch(system: System): System {
    const { Queue, Worker, QueueEvents, Job } = system.classes;
    const prototype = Job.prototype as unknown as Record<string, Method>;
    for (const name of members.Job.filter((each) => !jobFields.includes(each)))
      mock.method(prototype, name, this.#jobMethod(name, prototype[name] as Method));
    const watched = Object.entries({ Queue, Worker, QueueEvents }).map(([owner, Class]) => {
      const construct = (_: unknown, values: unknown[]): object => {
        this.#noteOptions(owner, values);
        return this.#instance(owner, Reflect.construct(Class, values));
      };
      return [owner, new Proxy(Class, { construct })];
    });
    return { ...system, classes: { ...system.classes, ...Object.fromEntries(watched) } as Classes };
  }

  /** A job's field counts once it was observed with a value other than 0 or nothing. */
  noteFields(observed: unknown): void {
    if (!(observed instanceof Object)) return;
    for (const [name, value] of Object.entries(observed)) {
      if ("attemptsMade" in observed && value) this.#used.add(`members of Job: ${name}`);
      this.noteFields(value);
    }
  }

  unused(): string[] {
    return Object.entries({ members, events, options })
      .flatMap(([kind, table]) =>
        Object.entries(table).flatMap(([owner, names]) =>
          names.map((name) => `${kind} of ${owner}: ${name}`),
        ),
      )
      .filter((name) => !this.#used.has(name));
  }

  #instance(owner: string, made: EventEmitter): object {
    const emit = made.emit.bind(made);
    made.emit = (event: string, ...values: unknown[]) => {
      if (made.listenerCount(event) > 0) this.#used.add(`events of ${owner}: ${event}`);
      return emit(event, ...values);
    };
    const get = (_: unknown, name: string | symbol): unknown => {
      this.#used.add(`members of ${owner}: ${String(name)}`);
      const member: unknown = Reflect.get(made, name);
      if (typeof member !== "function") return member;
      return (...values: unknown[]) => {
        this.#noteOptions(String(name), values);
        return member.apply(made, values);
      };
    };
    return new Proxy(made, { get });
  }

  #jobMethod(name: string, method: Method): Method {
    const note = (values: unknown[]): void => {
      this.#used.add(`members of Job: ${name}`);
      this.#noteOptions(name, values);
    };
    return function (...values) {
      const caller = new Error().stack
        ?.split("\n")
        .slice(2)
        .find((line) => !line.includes("node:"));
      if (!caller?.includes("node_modules")) note(values);
      return method.apply(this, values);
    };
  }

  #noteOptions(taker: string, values: unknown[]): void {
    for (const given of values)
      if (given?.constructor === Object)
        for (const [name, value] of Object.entries(given)) {
          if (value !== undefined) this.#used.add(`options of ${taker}: ${name}`);
          this.#noteOptions(name, [value]);
        }
  }
}
