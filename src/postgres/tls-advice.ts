/** Names the parameter that helps when a connection fails because of TLS. */
import { errorText, systemErrorCode } from "../base/errors.ts";
import type { DriverOptions } from "./driver.ts";

const unchecked = "sslmode=no-verify encrypts without checking the server";

/** The pattern is matched against the error's code and text. */
const remedies: readonly (readonly [RegExp, string])[] = [
  [
    /^(\w*SELF_SIGNED_CERT\w*|UNABLE_TO_(VERIFY|GET_ISSUER)\w+|CERT_(UNTRUSTED|SIGNATURE_FAILURE)) /,
    `add sslmode=verify-full&sslrootcert=FILE to the address, with the certificate of the database's authority; ${unchecked}`,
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
    "if the database demands TLS, add sslmode=verify-full to the address",
  ],
  [
    /^(ERR_OSSL_|ERR_SSL_\w*ALERT_\w*(CERTIFICATE|UNKNOWN_CA)|28000 .*certificate)/,
    "sslcert and sslkey in the address must name a client certificate that the database accepts, and its key, in PEM",
  ],
];

/** `undefined` if the error has another cause, or may pass by itself. */
export function tlsAdvice(
  error: unknown,
  url: string,
  { driver }: DriverOptions,
): string | undefined {
  const text = `${systemErrorCode(error)} ${errorText(error)}`;
  const remedy = remedies.find(([pattern]) => pattern.test(text))?.[1];
  if (remedy === undefined || driver === undefined) return remedy;
  if ("ssl" in driver && /[?&]ssl(mode|rootcert|cert|key)?=/.test(url))
    return `the TLS parameters of connectionString replace the whole option ssl, so use only one of them; ${remedy}`;
  return `${remedy}. Among the options of log, that is ssl: true, false, or { ca, cert, key, rejectUnauthorized }`;
}
