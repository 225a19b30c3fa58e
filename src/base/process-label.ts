/** Names this process for operators, such as in the list of a queue's workers. */

/** `4711@web-1`, in printable ASCII. A browser has no such label. */
export function processLabel(): string | undefined {
  const os = globalThis.process?.getBuiltinModule?.("node:os");
  if (os === undefined || "document" in globalThis) return undefined;
  const { pid } = globalThis.process;
  try {
    return `${pid}@${os.hostname().replace(/[^\w.-]/g, "_")}`;
  } catch {
    // Deno needs a permission for the host's name.
    return String(pid);
  }
}
