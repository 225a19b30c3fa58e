/** `truba log init`: makes the tables of a log in PostgreSQL, or prints the SQL for an owner. */
import { TrubaError, errorText } from "../base/errors.ts";
import { SystemClock } from "../base/system-clock.ts";
import { type PostgresOptions, connectPrimary, ensureSchema } from "../postgres/primary.ts";
import { grantsSql, quoted, schemaSql } from "../postgres/schema.ts";
import { CommandFailure, badUsageExitCode } from "./command-failure.ts";
import { systemConfigurationFiles as files } from "./configuration-file.ts";
import { problemsText } from "./configuration-problem.ts";
import { badConfigurationExitCode, loadConfiguration } from "./configuration.ts";

export async function runLogInit(flags: { readonly print: boolean }): Promise<void> {
  const { values, problems, postgres } = loadConfiguration({
    flags,
    environment: process.env,
    files,
  });
  if (values === undefined) {
    process.stderr.write(`${problemsText(problems)}\n`);
    process.exitCode = badConfigurationExitCode;
  } else if (flags.print) {
    process.stdout.write(script({ schema: values.logSchema, role: postgres?.address.role ?? "" }));
  } else if (postgres === undefined) {
    throw new CommandFailure(
      "name the database: --log postgres://USER@HOST/DATABASE",
      badUsageExitCode,
    );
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
