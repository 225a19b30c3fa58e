/**
 * `truba repl`: an interactive cluster client. At a terminal it greets, prompts and reports
 * failovers. From a pipe or with `-c` it prints only one answer per command, and the exit code
 * reports failures.
 */
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { addressText } from "../../base/network/addresses.ts";
import { LineDecoder } from "../../protocol/resp/line-decoder.ts";
import { fullAddressIn } from "../address.ts";
import { badUsage, noConnectionExitCode } from "../command-failure.ts";
import { print } from "../output.ts";
import type { NodeFlags } from "../connection-flags.ts";
import { errorAnswer } from "./answer-text.ts";
import { ClusterMessages } from "./cluster-messages.ts";
import type { CommandSender } from "./command-sender.ts";
import { Completer } from "./completer.ts";
import { connectSender } from "./connect-sender.ts";
import { historyPath, LineHistory } from "./line-history.ts";
import { LineRunner } from "./line-runner.ts";
import { Terminal } from "./terminal.ts";

/** The exit code if any command failed. */
const failedExitCode = 1;

interface ReplFlags extends NodeFlags {
  readonly host?: string;
  readonly port?: string;
  /** A single command to run instead of reading standard input. */
  readonly command?: string;
}

/**
 * Runs until the user leaves or the input ends, and sets the exit code. Throws CommandFailure if
 * the first connection fails.
 */
export async function runRepl(flags: ReplFlags): Promise<void> {
  const { command } = flags;
  const isTerminal = command === undefined && process.stdin.isTTY && process.stdout.isTTY;
  const news = new ClusterMessages();
  const client = await connectSender({ ...flags, address: addressOf(flags) }, "truba-repl", {
    news,
  });
  try {
    if (isTerminal) await atTerminal(client, news);
    else process.exitCode = await fromPipe(client, command);
  } finally {
    await client.close();
  }
}

/** `--host` and `--port` are another way to write `--address`. */
function addressOf(flags: ReplFlags): string {
  if (flags.host === undefined && flags.port === undefined) return flags.address;
  const { host = "127.0.0.1", port = "8765" } = flags;
  const bracketed = host.includes(":") && !host.startsWith("[") ? `[${host}]` : host;
  const address = fullAddressIn(`${bracketed}:${port}`);
  if (address !== undefined) return addressText(address);
  throw badUsage(
    `--host is ${shown(host)} and --port is ${shown(port)}; the host must be a name or IP address, and the port must be from 1 to 65535`,
  );
}

async function atTerminal(client: CommandSender, news: ClusterMessages): Promise<void> {
  // An empty NO_COLOR must be ignored (https://no-color.org), but Node treats it as set.
  const { NO_COLOR: noColor, ...environment } = process.env;
  const hasColors = (noColor ?? "") === "" && process.stdout.hasColors(environment);
  const terminal: Terminal = new Terminal({
    input: process.stdin,
    output: process.stdout,
    history: LineHistory.open(historyPath(process.env)),
    completer: new Completer((words) => client.ask(words)),
    onInterrupt: () => runner.interrupt(),
    async onLine(line) {
      const result = await runner.run(Buffer.from(line, "utf8"));
      if (result.kind === "exit") terminal.close();
      else if (result.kind !== "nothing") terminal.print(String(result.answer.text));
    },
  });
  const runner = new LineRunner(client, { isTerminal: true, hasColors }, terminal);
  news.print = (text) => terminal.print(text);
  terminal.print(news.greeting);
  terminal.prompt();
  await terminal.closed;
}

/** Runs `command`, or each line of standard input, and returns the exit code. */
async function fromPipe(client: CommandSender, command: string | undefined): Promise<number> {
  const runner = new LineRunner(client, { isTerminal: false, hasColors: false });
  let code = 0;
  for await (const line of command === undefined ? inputLines() : [Buffer.from(command, "utf8")]) {
    const result = line === "toolong" ? tooLong : await runner.run(line);
    if (result.kind === "exit") break;
    if (result.kind === "nothing") continue;
    const { text, succeeded } = result.answer;
    await print(Buffer.concat([Buffer.from(text), Buffer.from("\n")]));
    if (result.kind === "unreachable") code = noConnectionExitCode;
    else if (!succeeded && code === 0) code = failedExitCode;
  }
  return code;
}

const tooLong = {
  kind: "answered",
  answer: errorAnswer(`the line is longer than ${limits.lineMaxBytes} bytes`),
} as const;

/**
 * The lines of standard input, including an unterminated last line. Strips the byte-order mark that
 * editors add. Throws CommandFailure for UTF-16.
 */
async function* inputLines(): AsyncGenerator<Buffer | "toolong"> {
  let isFirst = true;
  for await (const line of rawLines()) {
    yield isFirst && line !== "toolong" ? firstLine(line) : line;
    isFirst = false;
  }
}

function firstLine(line: Buffer): Buffer {
  // Detect UTF-16 by its byte-order mark, or by a zero in one of the first two bytes.
  if (/^(?:\xff\xfe|\xfe\xff|\0[^\0]|[^\0]\0)/.test(line.toString("latin1", 0, 2)))
    throw badUsage(
      "the commands on standard input are in UTF-16; save them as UTF-8. No command was run",
    );
  return line.toString("latin1", 0, 3) === "\xef\xbb\xbf" ? line.subarray(3) : line;
}

async function* rawLines(): AsyncGenerator<Buffer | "toolong"> {
  const decoder = new LineDecoder();
  for await (const chunk of process.stdin) {
    decoder.push(chunk);
    yield* decodedLines(decoder);
  }
  if (!decoder.partial) return;
  decoder.push(Buffer.from("\n"));
  yield* decodedLines(decoder);
}

function* decodedLines(decoder: LineDecoder): Generator<Buffer | "toolong"> {
  for (;;) {
    const event = decoder.next();
    if (event === "none") return;
    yield event === "toolong"
      ? event
      : Buffer.from(decoder.buffer.subarray(decoder.start, decoder.end));
  }
}
