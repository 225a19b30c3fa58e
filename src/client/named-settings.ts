/** The settings and schedules that a definition names. `declarations.ts` sends them. */
import { TrubaError } from "../base/errors.ts";
import { isBytes } from "../base/realm.ts";
import { shown } from "../base/shown-value.ts";
import { checkScheduleName } from "../protocol/text-formats.ts";
import type { Declaration, DeclaredTarget, ScheduleSet } from "./declarations.ts";
import { optionsOf } from "./options.ts";
import { scheduleFields, scheduleNames, type ScheduleSettings } from "./schedule-settings.ts";

/** One of the `schedules` of a definition. */
export interface DeclaredSchedule<In> extends ScheduleSettings {
  /** The value of its tasks, the first record of its sessions, or the input of its runs. */
  readonly value?: In | undefined;
}

/** The option that the definitions of queues, session kinds and workflows share. */
export interface WithSchedules<In> {
  /**
   * The schedules by name. The set is exact: a schedule that it once had and no longer names is
   * removed, and `{}` removes the last. Those from `schedules.create` stay. Default: no change.
   */
  readonly schedules?: Readonly<Record<string, DeclaredSchedule<In>>> | undefined;
}

interface GivenSchedules {
  readonly schedules: WithSchedules<unknown>["schedules"];
  payloadOf(value: unknown): Uint8Array | Promise<Uint8Array>;
}

export const noPayload = new Uint8Array();

/** A definition is a plain value, so a program may have copied it under another name. */
export function declarationOf(
  definition: { readonly named?: Declaration | undefined } & (
    | { readonly name: string }
    | { readonly kind: string }
  ),
): Declaration | undefined {
  const { named } = definition;
  const name = "kind" in definition ? definition.kind : definition.name;
  return named && { ...named, target: { ...named.target, name } };
}

/** Returns `undefined` if there is nothing to declare. Throws TrubaError BADVALUE. */
export function namedBy(
  target: DeclaredTarget,
  fields: Declaration["fields"],
  given: GivenSchedules,
): Declaration | undefined {
  if (given.schedules !== undefined) return { target, fields, schedules: setOf(target, given) };
  return Object.keys(fields).length === 0 ? undefined : { target, fields };
}

function setOf({ type, name }: DeclaredTarget, given: GivenSchedules): ScheduleSet {
  const { schedules = {} } = given;
  // A Map or an array would pass for an empty set, which removes every schedule.
  if (Object.prototype.toString.call(schedules) !== "[object Object]")
    throw new TrubaError(
      "BADVALUE",
      `schedules of ${type} "${name}" is ${shown(schedules)}; it must be an object such as { nightly: { cron: "0 3 * * *" } }`,
    );
  const items = Object.entries(schedules).map(([schedule, options]) => {
    checkScheduleName(`the name of a schedule of ${type} "${name}"`, schedule);
    const of = `schedule "${schedule}" of ${type} "${name}"`;
    const { value, ...settings } = optionsOf(options, { value: true, ...scheduleNames }, of);
    // Unlike other options, `null` is a value here.
    const fields = { schedule, ...scheduleFields(settings) };
    return { of, fields, value: options?.value === null ? null : value };
  });
  const encodeOne = async ({ of, fields, value }: (typeof items)[number]): Promise<object> => {
    try {
      return { ...fields, payload: await given.payloadOf(value) };
    } catch (cause) {
      if (!(cause instanceof TrubaError)) throw cause;
      throw new TrubaError(cause.code, `${of}: ${cause.message}`, { cause });
    }
  };
  return {
    fingerprint: textOf(items),
    encode: async () => textOf(await Promise.all(items.map(encodeOne))),
  };
}

/** JSON in which bytes are base64, and a bigint is text. */
function textOf(items: readonly object[]): string {
  return JSON.stringify(items, function (this: Record<string, unknown>, name, value: unknown) {
    const own = this[name];
    return isBytes(own) ? own.toBase64() : typeof value === "bigint" ? String(value) : value;
  });
}
