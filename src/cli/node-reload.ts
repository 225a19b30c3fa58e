/** Reloads a running node: rereads its configuration, and applies all of it or nothing. */
import type { Environment } from "../base/environment.ts";
import { TrubaError } from "../base/errors.ts";
import type { ReloadReport } from "../protocol/reload-report.ts";
import { type ConfigurationFiles, regularFiles } from "./config/configuration-file.ts";
import type { LoadedConfiguration } from "./config/configuration.ts";
import type { NodeCredentials } from "./node-credentials.ts";
import { planReload } from "./config/reload-plan.ts";

export interface ReloadParts {
  readonly node: { readonly name: string; readonly membersCount: number };
  readonly environment: Pick<Environment, "clock" | "logger">;
  readonly credentials: NodeCredentials;
  /** Loads the configuration with the flags and environment that the node started with. */
  load(files: ConfigurationFiles): LoadedConfiguration;
  /** Passes the new settings to other components. They are already validated, so it cannot fail. */
  apply(next: LoadedConfiguration): void;
}

/** The most problems listed in the error message, which is a single line. */
const problemsShownMaxCount = 5;

/** Synchronous, so no request sees a partial reload. Throws BADCONFIG before changing anything. */
export function reloadNode(parts: ReloadParts): ReloadReport {
  const { node, credentials } = parts;
  const { clock, logger } = parts.environment;
  const refuse = (problems: readonly string[]): never => {
    logger.warn({ problems }, "rejected a configuration reload");
    throw refusalOf(problems);
  };
  const reread = parts.load(regularFiles);
  if (reread.values === undefined)
    refuse(reread.problems.map(({ source, text }) => `${source}: ${text}`));
  const { next, changed, needsRestart, refusals } = planReload({
    current: credentials.loaded,
    reread,
    hasPeers: node.membersCount > 1,
    wallMs: clock.wallMs(),
  });
  if (refusals.length > 0) refuse(refusals);
  credentials.replace(next);
  parts.apply(next);
  logger.info({ changed, needsRestart }, "reloaded the configuration");
  return { node: node.name, changed, needsRestart };
}

function refusalOf(problems: readonly string[]): TrubaError {
  const listed = problems.slice(0, problemsShownMaxCount).join(". ");
  const more = problems.length > problemsShownMaxCount ? ". The node's log lists more" : "";
  return new TrubaError(
    "BADCONFIG",
    `reload failed, and the old settings remain in effect: ${listed}${more}`,
  );
}
