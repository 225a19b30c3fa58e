/** For a missing queue or kind a node advises its protocol's command, or nothing. */
import { creationAdvice, withoutCreationAdvice } from "../protocol/matched-texts.ts";

/** Returns an error's text with the library's remedy instead. A second call changes nothing. */
export function withLibraryAdvice(code: string, text: string): string {
  if (code !== "NOQUEUE" && code !== "NOKIND") return text;
  const owner = code === "NOQUEUE" ? "queue" : "kind";
  return withoutCreationAdvice(text) + creationAdvice(`the ${owner}'s create()`);
}
