/** `truba log init`: makes the tables of a log in PostgreSQL, or prints the SQL for an owner. */
import { errorText, TrubaError } from "../base/errors.ts";
import { SystemClock } from "../base/system-clock.ts";
import { ensureSchema } from "../postgres/migration.ts";
import { connectPrimary, type PostgresOptions } from "../postgres/primary.ts";
import { grantsSql, quoted, schemaSql } from "../postgres/schema.ts";
import { badUsage, CommandFailure } from "./command-failure.ts";
import { badConfigurationExitCode, processConfiguration } from "./configuration.ts";

export async function runLogInit(flags: { readonly print: boolean }): Promise<void> {
  const { values, postgres } = processConfiguration(flags);
  if (values === undefined) return;
  if (flags.print) {
    process.stdout.write(script({ schema: values.logSchema, role: postgres?.address.role ?? "" }));
  } else if (postgres === undefined) {
    throw badUsage("name the database: --log postgres://USER@HOST/DATABASE");
  } else {
    await create(postgres).catch((error: unknown) => {
      const isRefused = error instanceof TrubaError && error.code === "BADCONFIG";
      throw new CommandFailure(errorText(error), isRefused ? badConfigurationExitCode : 1);
    });
  }
}

function script({ schema, role }: { schema: string; role: string }): string {
  const grants =
    role === ""
      ? "-- With --log postgres://ROLE@HOST/DATABASE the rights of that role follow here."
      : grantsSql({ schema, role });
  return `BEGIN;\nCREATE SCHEMA IF NOT EXISTS ${quoted(schema)};\n${schemaSql(schema)}\n\n${grants}\nCOMMIT;\n`;
}

async function create(options: PostgresOptions): Promise<void> {
  const primary = await connectPrimary(options, new SystemClock());
  try {
    const result = (await ensureSchema(primary, options.schema)) ? "is made" : "was there already";
    process.stdout.write(`schema ${options.schema} of ${options.address.text} ${result}\n`);
  } finally {
    primary.session.end();
  }
}
