/** Adds a label, such as a seed, to the error of a failed run. */
export function labelled<T>(label: string, run: Promise<T>): Promise<T> {
  return run.catch((error: unknown) => {
    throw new Error(`${label}: ${String(error)}`, { cause: error });
  });
}
