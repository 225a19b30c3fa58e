/** What `withTruba` gives to its classes. */
import type { Truba } from "../client/truba.ts";
import type { JobLogger } from "./job-logger.ts";
import type { RedisPlaces } from "./redis-places.ts";

/** The static member that holds a class's {@link Binding}. */
export const binding = Symbol("binding");

export interface Binding {
  readonly db: Promise<Truba>;
  readonly places: RedisPlaces;
  readonly logger: JobLogger;
}

/** The logger of a bound class, or of its instance. */
export function loggerOf(owner: unknown): JobLogger | undefined {
  const Class: unknown = typeof owner === "function" ? owner : Object(owner).constructor;
  return (Reflect.get(Object(Class), binding) as Binding | undefined)?.logger;
}
