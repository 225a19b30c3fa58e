/** Starts the worker with the server, so that waiting tasks need no first request. */
export async function register() {
  if (process.env.NEXT_RUNTIME === "nodejs") {
    const { jobs } = await import("./lib/jobs");
    await jobs();
  }
}
