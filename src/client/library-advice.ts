/** For a missing queue or kind a node advises its protocol's command, or nothing. */

/** Returns an error's text with the library's remedy instead. A second call changes nothing. */
export function withLibraryAdvice(code: string, text: string): string {
  if (code !== "NOQUEUE" && code !== "NOKIND") return text;
  const owner = code === "NOQUEUE" ? "queue" : "kind";
  return `${text.replace(/; create it with .*$/, "")}; create it with the ${owner}'s create()`;
}
