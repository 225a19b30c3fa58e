/** The sections of the console. A view gets the address below its section. */
import type { FunctionComponent } from "preact";
import type { Address } from "./address.ts";
import { Overview } from "./views/overview.tsx";

interface Section {
  readonly name: string;
  readonly title: string;
  readonly View: FunctionComponent<Address>;
}

export const sections: readonly Section[] = [{ name: "", title: "Overview", View: Overview }];
