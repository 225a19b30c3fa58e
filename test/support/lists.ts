/** One field of each item. */
export const pluck = <T, K extends keyof T>(items: readonly T[], field: K) =>
  items.map((item) => item[field]);

/** The numbers from 1 to `length`. */
export const oneTo = (length: number) => Array.from({ length }, (_, i) => i + 1);
