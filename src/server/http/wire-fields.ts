/**
 * Field schemas for JSON requests and responses: type, range, and `x-code`, the error code for a
 * wrong value (default BADVALUE). The state machines check the rest. Use no refinements, transforms
 * or coercions: JSON Schema would lose them.
 */
import * as z from "zod";
import { durationPattern } from "../../base/time/duration.ts";
import type { ErrorCode } from "../../base/errors.ts";

export interface FieldNotes {
  readonly description: string;
  readonly code?: ErrorCode;
  readonly example?: unknown;
}

export function notes({ description, code, example }: FieldNotes): Record<string, unknown> {
  return {
    description,
    ...(code === undefined ? {} : { "x-code": code }),
    ...(example === undefined ? {} : { examples: [example] }),
  };
}

export function text(field: FieldNotes) {
  return z.string().meta(notes(field));
}

/** A whole number from 0 to 2^53 - 1. */
export function count(field: FieldNotes & { readonly min?: number; readonly max?: number }) {
  return z
    .int()
    .min(field.min ?? 0)
    .max(field.max ?? Number.MAX_SAFE_INTEGER)
    .meta(notes(field));
}

/** A duration in ms, or text with units, which field-check.ts converts to a number. */
export function duration(field: Parameters<typeof count>[0]) {
  const description = `${field.description}, in ms or as text with units, such as 1m30s`;
  return count({ ...field, description }).meta({
    type: ["integer", "string"],
    pattern: durationPattern,
  });
}

export function flag(description: string) {
  return z.boolean().meta({ description });
}

export function choice<const Words extends readonly [string, ...string[]]>(
  words: Words,
  field: FieldNotes,
) {
  return z.enum(words).meta(notes(field));
}

/** An object that rejects unknown fields. */
export function object<Shape extends z.ZodRawShape>(shape: Shape) {
  return z.strictObject(shape);
}

export const moment = (description: string) =>
  count({
    description: `${description}, in ms since 1970 by log time`,
    example: 1_767_225_600_000,
  });
