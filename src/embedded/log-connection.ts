/** The connection options of the `pg` package, declared here so that users need no `@types/pg`. */

/**
 * How to connect to PostgreSQL: the options of a `pg` client. Pool options are accepted too, but
 * pool sizes, statement timeouts and type parsers are ignored.
 * @example await open("./data", { log: { host: "db.example", ssl: true, password: newToken } });
 */
export interface LogConnection {
  /** A connection URL, which may list several hosts. As in `pg`, it overrides the other options. */
  readonly connectionString?: string | undefined;
  /** A host name, an IP address, or a Unix socket directory. Default PGHOST, or `localhost`. */
  readonly host?: string | undefined;
  /** Default PGPORT, or 5432. */
  readonly port?: number | undefined;
  /** The role. Default PGUSER. */
  readonly user?: string | undefined;
  /** Default PGDATABASE, or the name of the role. */
  readonly database?: string | undefined;
  /** Overrides the password in `connectionString`. A function is called for each new connection. */
  readonly password?: string | (() => string | Promise<string>) | undefined;
  /** `true`, or options of `tls.connect` such as `ca`. The default depends on PGSSLMODE. */
  readonly ssl?: boolean | object | undefined;
  /** Creates the socket for each new connection, for example with the Cloud SQL connector. */
  readonly stream?: (() => unknown) | undefined;
  /** Command-line options for the server, such as `-c role=app`. */
  readonly options?: string | undefined;
  /** Shown in `pg_stat_activity`. Default PGAPPNAME, or `truba`. */
  readonly application_name?: string | undefined;
  /** The timeout for connecting to one host, in milliseconds. Default 5,000. */
  readonly connectionTimeoutMillis?: number | undefined;
  /** Enables TCP keepalive. */
  readonly keepAlive?: boolean | undefined;
  /** The idle time before the first keepalive packet, in milliseconds. */
  readonly keepAliveInitialDelayMillis?: number | undefined;
  /** Binds authentication to the server's certificate, if the server supports channel binding. */
  readonly enableChannelBinding?: boolean | undefined;
  /** `"direct"` starts TLS without negotiation. Requires PostgreSQL 17 or newer. */
  readonly sslnegotiation?: string | undefined;
  /** Makes a `Pool` or `Client` a type error, because the log needs dedicated connections. */
  readonly query?: never;
}
