/**
 * Error texts that a program reads, because their code does not say enough. Each writer stands
 * beside its matcher. The two may run in different versions, so a matcher must accept what the
 * previous release sends, and a writer must keep the part that it looks for.
 */

/** The worker of version 0.8.0 looks for " was deleted". */
export function queueDeletedText(queue: string): string {
  return `queue ${JSON.stringify(queue)} was deleted`;
}

/** Each surface has its own way to create a missing queue or kind. */
export function creationAdvice(how: string): string {
  return `; create it with ${how}`;
}

export function withoutCreationAdvice(text: string): string {
  return text.replace(/; create it with .*$/, "");
}

/** Request ids store this text, so it can never change. */
export function noWorkflowText(
  quotedName: string,
  remedy: "add CREATE" | "send WORKFLOW.DEFINE",
): string {
  return `there is no workflow ${quotedName}; start its worker first, or ${remedy}`;
}

export function noWorkflowTextForHttp(text: string): string {
  return text
    .replace(/add CREATE$/, 'add "create": true')
    .replace(/send WORKFLOW\.DEFINE$/, "send POST /v1/workflow.define");
}

/** This is Redis' wording, which its clients check for too. */
export function unknownCommandText(quotedName: string): string {
  return `unknown command ${quotedName}`;
}

export function saysUnknownCommand(text: string): boolean {
  return text.startsWith("unknown command");
}

export function unknownOptionText(command: string, quotedName: string): string {
  return `${command} has no option ${quotedName}`;
}

export function saysUnknownOption(text: string): boolean {
  return /^\S+ has no option/.test(text);
}

/** Refuses fields that exclude each other. `request` is one word. */
export function oneOfText(
  request: string,
  rule: "needs exactly" | "takes at most",
  fields: readonly string[],
): string {
  return `a ${request} ${rule} one of ${fields.slice(0, -1).join(", ")} and ${fields.at(-1)}`;
}

/** Renames the fields in a {@link oneOfText}. Other texts stay unchanged. */
export function withRenamedFields(text: string, rename: (field: string) => string): string {
  return text.replace(/(?<=^a \w+ (?:needs exactly|takes at most) one of ).*/, (fields) =>
    fields.replace(/\b(?!and\b)\w+/g, rename),
  );
}

export const tlsRequiredText = "this node requires TLS for remote connections";

export function saysTlsRequired(text: string): boolean {
  return text.includes("TLS");
}

export function unlistedHostText(host: string): string {
  return `the host is ${JSON.stringify(host)}, which is not a name of this node; use its IP address, or list the URL's origin in http-origins (in db.listen: httpOrigins)`;
}

export function unlistedOriginText(origin: string): string {
  const remedy = /^https?:/.test(origin)
    ? "to allow its pages, list it"
    : "serve the page from a web server, and list that server's origin";
  return `the origin ${JSON.stringify(origin)} is not allowed; ${remedy} in http-origins (in db.listen: httpOrigins)`;
}

/** Whether `--http-origins` is the remedy for a BADORIGIN. */
export function saysUnlistedOrigin(text: string): boolean {
  return text.includes("http-origins");
}
