/** A link to the page of a run. */
import type { NamedRun } from "../../src/protocol/retry-preview.ts";
import { href } from "../address.ts";

export function RunLink({ run: { workflow, id } }: { run: NamedRun }) {
  return <a href={href(["workflows", workflow, id])}>{id}</a>;
}
