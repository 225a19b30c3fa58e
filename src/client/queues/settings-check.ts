/**
 * Makes the compiler keep `queue-settings.ts` equal to the table of policies. An error here names the
 * option that only one side has, or that does not accept all values of its policy.
 */
import type { PolicyValues } from "../../protocol/verbs/queue-policies.ts";
import type { OptionName, PlainOptions } from "./queue-policies.ts";
import type { QueueChanges, QueueOptions } from "./queue-settings.ts";

export type SettingsCheck = [
  None<Exclude<OptionName, keyof QueueChanges>>,
  None<Exclude<OptionName, keyof QueueOptions | "onDead">>,
  None<Exclude<keyof QueueChanges | keyof QueueOptions, OptionName | "schema" | "result">>,
  None<TooNarrow<QueueChanges>>,
  None<TooNarrow<QueueOptions>>,
];

type None<Names extends never> = Names;

type TooNarrow<Public> = keyof {
  [
    Option in keyof PlainOptions &
      keyof Public as PolicyValues[PlainOptions[Option]] extends Public[Option] ? never : Option
  ]: true;
};
