/** Temporarily replaces a method of the product. */

/** Replaces a method, and returns a function that restores it. */
export function mutate<T extends object, K extends keyof T>(
  owner: T,
  name: K,
  make: (original: T[K]) => T[K],
): () => void {
  const original = owner[name];
  owner[name] = make(original);
  return () => {
    owner[name] = original;
  };
}
