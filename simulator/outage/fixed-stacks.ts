/** Stacks are stored with failures, so a seed would depend on the path and form of the program. */

const frames = ["onError", "dispatch", "request", "withRetries", "authorize", "charge", "pay"]
  .map(
    (name, at) =>
      `\n    at async PaymentClient.${name} (file:///srv/shop/node_modules/payments/dist/${name}.js:${37 * at + 12}:${at + 9})`,
  )
  .join("");

/** Gives each error the frames of a typical client library, unless it reports a bug. */
export async function withFixedStacks<T>(run: () => Promise<T>): Promise<T> {
  const usual: unknown = Reflect.get(Error, "prepareStackTrace");
  Reflect.set(
    Error,
    "prepareStackTrace",
    (error: Error, sites: readonly { toString(): string }[]) =>
      /^(Assertion|Type|Range)/.test(error.constructor.name)
        ? [error, ...sites].join("\n    at ")
        : String(error) + frames,
  );
  try {
    return await run();
  } finally {
    Reflect.set(Error, "prepareStackTrace", usual);
  }
}
