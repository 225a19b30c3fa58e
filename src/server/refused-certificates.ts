/** Logs why a port refuses TLS clients. They see only a closed connection, and cannot tell. */
import type { ServerContext } from "./server-context.ts";

/** Members redial without end, and anybody can present a certificate. */
const repeatAfterMs = 60_000;

/** Returns a listener for OpenSSL's codes, which logs each at most once a minute. */
export function refusedCertificateLogger({
  clock,
  logger,
}: ServerContext): (reason: string) => void {
  const loggedAtMs = new Map<string, number>();
  return (reason) => {
    const nowMs = clock.monotonicMs();
    if (nowMs - (loggedAtMs.get(reason) ?? -Infinity) < repeatAfterMs) return;
    loggedAtMs.set(reason, nowMs);
    logger.warn(
      { reason },
      "refused a TLS connection; every client and member needs a valid client certificate from an authority in tls-client-ca",
    );
  };
}
