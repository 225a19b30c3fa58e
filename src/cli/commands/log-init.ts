/** `truba log init`: creates or migrates a schema in PostgreSQL, or prints the SQL for that. */
import { errorText, TrubaError } from "../../base/errors.ts";
import { SystemClock } from "../../base/time/system-clock.ts";
import { ensureSchema, migrationScript } from "../../postgres/migration.ts";
import { connectPrimary, type PostgresOptions } from "../../postgres/primary.ts";
import { ownerRemedy } from "../../postgres/schema.ts";
import { checkSchemaComplete } from "../../postgres/schema-completeness.ts";
import { badUsage, CommandFailure } from "../command-failure.ts";
import { badConfigurationExitCode, processConfiguration } from "../config/configuration.ts";

const results = {
  created: "was created",
  migrated: "was migrated",
  current: "is already up to date",
};

export async function runLogInit(flags: { readonly print: boolean }): Promise<void> {
  const { values, postgres } = processConfiguration(flags);
  if (values === undefined) return;
  if (flags.print) {
    process.stdout.write(
      migrationScript({ schema: values.logSchema, role: postgres?.address.role ?? "" }),
    );
  } else if (postgres === undefined) {
    throw badUsage("specify the database with --log postgres://USER@HOST/DATABASE");
  } else {
    await create(postgres).catch((error: unknown) => {
      const isRefused = error instanceof TrubaError && error.code === "BADCONFIG";
      throw new CommandFailure(errorText(error), isRefused ? badConfigurationExitCode : 1);
    });
  }
}

async function create(options: PostgresOptions): Promise<void> {
  const primary = await connectPrimary(options, new SystemClock());
  try {
    await checkSchemaComplete(primary.session, { schema: options.schema, mayBeNew: true });
    const result = await ensureSchema(primary, options.schema);
    const name = `schema ${options.schema} of ${options.address.text}`;
    if (result === "outdated") {
      const text = `role ${primary.facts.role} lacks permission to migrate ${name}; ${ownerRemedy}`;
      throw new TrubaError("BADCONFIG", text);
    }
    process.stdout.write(`${name} ${results[result]}\n`);
  } finally {
    primary.session.end();
  }
}
