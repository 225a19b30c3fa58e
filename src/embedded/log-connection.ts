/** The connection options of the package `pg`, declared here so that users need no `@types/pg`. */

/**
 * How to reach PostgreSQL: the options of a `pg` client. Those of a pool are accepted too. Their
 * sizes, statement timeouts and type parsers are for the program's own queries, and are not used.
 *
 * ```ts
 * await open("./data", { log: { host, user, database, ssl: { ca }, password: () => token() } });
 * ```
 */
export interface LogConnection {
  /** An address, which may list several hosts. As in `pg`, its parts override other options. */
  readonly connectionString?: string | undefined;
  /** A name, an IP address, or the directory of a Unix socket. Default PGHOST, or `localhost`. */
  readonly host?: string | undefined;
  /** Default PGPORT, or 5432. */
  readonly port?: number | undefined;
  /** The role. Default PGUSER. */
  readonly user?: string | undefined;
  /** Default PGDATABASE, or the name of the role. */
  readonly database?: string | undefined;
  /** Overrides the one in `connectionString`. A function is called for every new connection. */
  readonly password?: string | (() => string | Promise<string>) | undefined;
  /** `true`, or options of `tls.connect` such as `ca`. Default by PGSSLMODE. */
  readonly ssl?: boolean | object | undefined;
  /** Makes the socket of each new connection, as Cloud SQL's connector does. */
  readonly stream?: (() => unknown) | undefined;
  /** Command-line options for the server, such as `-c role=app`. */
  readonly options?: string | undefined;
  /** Shown in `pg_stat_activity`. Default PGAPPNAME, or `truba`. */
  readonly application_name?: string | undefined;
  /** The longest wait for a connection to one host. Default 5,000. */
  readonly connectionTimeoutMillis?: number | undefined;
  /** Turns TCP keepalive on. */
  readonly keepAlive?: boolean | undefined;
  /** Silence before the first keepalive packet. */
  readonly keepAliveInitialDelayMillis?: number | undefined;
  /** Binds the login to the server's certificate, if the server offers that. */
  readonly enableChannelBinding?: boolean | undefined;
  /** `"direct"` starts TLS at once, with PostgreSQL 17 or newer. */
  readonly sslnegotiation?: string | undefined;
  /** A `Pool` or `Client` is refused: the log needs connections of its own. */
  readonly query?: never;
}
