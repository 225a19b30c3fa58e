/** A node advises its protocol's command for a missing queue; a program needs the library's. */
export function withLibraryAdvice(code: string, text: string): string {
  if (code !== "NOQUEUE") return text;
  return text.replace(/; create it with .*$/, "; create it with the queue's create()");
}
