/** What the web process and the worker have in common. Either may start first. */
import { json, open, queue } from "truba";

export const db = await open("./data", { shared: true });
export const mails = db.queue(queue("mails", { schema: json(), result: json(), maxDeliveries: 3 }));
await mails.create();

/** At a signal, waits for `stop`, closes the database and exits. A repeated signal is ignored. */
export function onShutdown(stop) {
  let isStopping = false;
  async function shutDown() {
    if (isStopping) return;
    isStopping = true;
    await stop();
    await db.close();
    process.exit();
  }
  // Ctrl-C and PM2 send SIGINT, and nodemon sends SIGUSR2.
  for (const signal of ["SIGTERM", "SIGINT", "SIGUSR2"]) process.on(signal, shutDown);
}
