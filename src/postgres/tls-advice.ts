/** Suggests which parameter to change when a connection fails because of TLS. */
import { errorText, systemErrorCode } from "../base/errors.ts";
import { untrustedCode } from "../base/network/node-tls-network.ts";
import type { DriverOptions } from "./driver.ts";

const unchecked = "sslmode=no-verify encrypts without verifying the server";

/** Each pattern is matched against the error's code and message. */
const remedies: readonly (readonly [RegExp, string])[] = [
  [
    untrustedCode,
    `add sslmode=verify-full&sslrootcert=FILE to the address, where FILE is the database's CA certificate; ${unchecked}`,
  ],
  [/^ERR_TLS_CERT_ALTNAME_INVALID /, `use a host name that the certificate lists; ${unchecked}`],
  [
    /^CERT_(HAS_EXPIRED|NOT_YET_VALID) /,
    `renew the server's certificate or the one in sslrootcert, or correct this machine's clock; ${unchecked}`,
  ],
  [
    /does not support SSL|^28000 .*pg_hba.*SSL (encryption|on)$/,
    "if the database is meant to be reached without TLS, set sslmode=disable in the address",
  ],
  [
    /^(28000|08P01|XX000) .*(no encryption|SSL off|(SSL|TLS)( connection)?( is)? required|connection is insecure)/i,
    "if the database requires TLS, add sslmode=verify-full to the address",
  ],
  [
    /^(ERR_OSSL_|ERR_SSL_\w*ALERT_\w*(CERTIFICATE|UNKNOWN_CA)|28000 .*certificate)/,
    "sslcert and sslkey in the address must name a client certificate that the database accepts, and its key, in PEM",
  ],
];

/** Returns `undefined` if the error is unrelated to TLS or may be temporary. */
export function tlsAdvice(
  error: unknown,
  url: string,
  { driver }: DriverOptions,
): string | undefined {
  const text = `${systemErrorCode(error)} ${errorText(error)}`;
  const remedy = remedies.find(([pattern]) => pattern.test(text))?.[1];
  if (remedy === undefined || driver === undefined) return remedy;
  if ("ssl" in driver && /[?&]ssl(mode|rootcert|cert|key)?=/.test(url))
    return `the TLS parameters of connectionString override the entire ssl option, so use only one of them; ${remedy}`;
  return `${remedy}. In the log options, the equivalent is ssl: true, false, or { ca, cert, key, rejectUnauthorized }`;
}
