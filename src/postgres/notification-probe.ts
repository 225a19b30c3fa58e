/**
 * Finds out whether notifications pass a proxy. A pooler in transaction mode accepts LISTEN, but
 * then hands the listening connection to other clients. So the probe uses a channel of its own, and
 * sends while the session is idle, when such a pooler has no server connection assigned to it.
 */
import { limits } from "../base/limits.ts";
import { type Clock, type Timer, afterSilence } from "../base/time/clock.ts";
import type { Lane } from "./lane.ts";
import type { PostgresSession } from "./session.ts";
import { unsynced } from "./schema.ts";

/** No schema has this name. */
const channel = "truba probe";

/** Nothing else may use `session` meanwhile. Rejects only if its connection breaks. */
export async function receivesNotifications(
  session: PostgresSession,
  sender: Lane,
  clock: Clock,
): Promise<boolean> {
  let timer: Timer | undefined;
  try {
    await session.query(`LISTEN "${channel}"`);
    const arrives = await new Promise<boolean>((resolve) => {
      const giveUpAfter = (ms: number): void => {
        timer?.cancel();
        timer = afterSilence(clock, ms, () => resolve(false));
      };
      session.onNotification(() => resolve(true));
      giveUpAfter(limits.databaseProbeSendMaxMs);
      sender.query(`SELECT ${unsynced}, pg_notify($1, '')`, [channel]).then(
        () => giveUpAfter(limits.databaseProbeWaitMs),
        () => resolve(false),
      );
    });
    await session.query(`UNLISTEN "${channel}"`);
    return arrives;
  } catch (error) {
    // Some proxies refuse LISTEN.
    if (session.isBroken) throw error;
    return false;
  } finally {
    timer?.cancel();
  }
}
