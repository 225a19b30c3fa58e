/** The response to a configuration reload. It names settings, but never contains secrets. */
import { type ValuesOf, list, text } from "./verbs/field.ts";

export const reloadReport = {
  node: text("name of the node", { example: "node-1" }),
  changed: list(text("a change that was applied", { example: "token app: added" })),
  needsRestart: list(text("a changed setting that needs a restart", { example: "listen" })),
};

export type ReloadReport = ValuesOf<typeof reloadReport>;
