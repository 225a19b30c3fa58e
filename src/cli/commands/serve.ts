/**
 * `truba serve`: runs a node with its client port and HTTP port. Exit codes:
 *
 *     0   stopped by SIGTERM, SIGINT, SIGHUP or removal from the cluster; all writes are durable
 *     1   startup failed, shutdown timed out, or it left writes out of an archive with `restore`
 *     2   the configuration was rejected by this node or by its cluster
 *     70  emergency stop: writes can no longer be made durable, another node has claimed the
 *         archive, or a bug was found
 */
import type { Environment } from "../../base/environment.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import { intendedPath } from "../../base/files/user-path.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import { machineBytes } from "../../base/machine-memory.ts";
import type { Address } from "../../base/network/network.ts";
import { type Clock, delayInTicks } from "../../base/time/clock.ts";
import { addressText } from "../../base/network/addresses.ts";
import { isWildcard } from "../../cluster/joining/join.ts";
import type { Deliveries } from "../../delivery/deliveries.ts";
import type { Links } from "../../documents/links/links.ts";
import { documentLinks } from "../../node/document-links.ts";
import { QuickWrites } from "../../base/files/quick-writes.ts";
import { Node } from "../../node/node.ts";
import { conflictingOption } from "../../node/identity/option-conflict.ts";
import { PostgresDatabase } from "../../postgres/postgres-database.ts";
import { isLoopback } from "../../server/access.ts";
import { ClientPort } from "../../server/resp/client-port.ts";
import { CommandIndex } from "../../server/resp/command-index.ts";
import { commandTable } from "../../server/resp/command-table.ts";
import { NodeConsole } from "../../server/console/node-console.ts";
import type { HttpPort } from "../../server/http/http-port.ts";
import { warnIfSingleVoter } from "../../server/members.ts";
import { connectionBounds, openFilesMax } from "../../server/open-files.ts";
import { processFacts } from "../../server/status/process-facts.ts";
import { ServerContext } from "../../server/server-context.ts";
import { documentUpgrades } from "../../server/websocket/document-upgrades.ts";
import { Upgrades } from "../../server/websocket/upgrades.ts";
import { archiveOptions } from "../config/archive-options.ts";
import { advertisedHttp, clusterOptions, warnOfPlainPeers } from "../config/cluster-options.ts";
import {
  type LoadedConfiguration,
  badConfigurationExitCode,
  loadConfiguration,
  processConfiguration,
} from "../config/configuration.ts";
import { createLogger } from "../log.ts";
import { certificateExpiry } from "../config/named-files.ts";
import { NodeCredentials } from "../node-credentials.ts";
import { NodeDeliveries } from "../node-deliveries.ts";
import { type ReloadParts, reloadNode } from "../node-reload.ts";
import { type OptionValues, environmentNameOf, keyOf } from "../config/options.ts";
import { withAddressHint } from "../own-port.ts";
import { processMemory } from "../process-memory.ts";
import { type StopProgress, StopSignals } from "../stop-signals.ts";
import { systemEnvironment } from "../system-environment.ts";
import { WaitingNotice, httpAddressHint } from "../waiting-notice.ts";
import { readyLine } from "./ready-line.ts";

const startFailedExitCode = 1;
const notArchivedExitCode = 1;
const emergencyExitCode = 70;

interface ServeArguments {
  readonly flags: Readonly<Record<string, unknown>>;
  readonly unplaced: readonly string[];
  readonly version: string;
}

export interface ServingNode {
  readonly node: Node;
  readonly clock: Clock;
  readonly port: ClientPort;
  /** `undefined` if HTTP is disabled. */
  readonly http: HttpPort | undefined;
  readonly links: Links;
  readonly deliveries: Deliveries;
  /** How long handlers and workers may take to finish their work during shutdown. */
  readonly graceMs: number;
  /** Set when writes can no longer be made durable, so that every exit path reports a failure. */
  failed: boolean;
}

export async function runServe({ flags, unplaced, version }: ServeArguments): Promise<void> {
  const loaded = processConfiguration(flags, { unplaced, isForNode: true });
  const { values, sources } = loaded;
  if (values === undefined) return;
  const logger = createLogger(values.logLevel);
  // Other commands exit when their output is closed, but a node must keep running.
  process.stdout.removeAllListeners("error").on("error", () => {});
  stopOnBugs(logger);
  const signals = new StopSignals(logger, values.shutdownSeconds * 1_000);
  // The clock's timers do not keep the process alive, for example during a stop. This timer does,
  // so the process always exits with an explicit code, never with 0 for lack of work.
  setInterval(() => {}, 2 ** 30);
  const environment = systemEnvironment(logger);
  const chosen = <Name extends keyof OptionValues>(name: Name): OptionValues[Name] | undefined =>
    sources.get(name) === "default" ? undefined : values[name];
  try {
    const credentials = new NodeCredentials(loaded);
    const httpModule =
      values.http === "off" ? undefined : await import("../../server/http/http-port.ts");
    const notice = new WaitingNotice({
      http: values.http,
      tls: loaded.tls,
      announce: (http) =>
        process.stdout.write(
          readyLine({
            version,
            address: values.listen,
            url: urlOf(http, loaded),
            place: values.data,
          }),
        ),
    });
    const node = await Node.open(environment, {
      dataDirectory: values.data,
      partitions: values.partitions,
      replicationFactor: chosen("replicationFactor"),
      placement: values.placement,
      clusterName: chosen("clusterName"),
      name: chosen("name"),
      walSegmentBytes: chosen("walSegmentBytes"),
      diskReserveBytes: values.diskReserveBytes,
      waitForDataMs: values.waitForData,
      requestIdsBytes: values.requestIdsBytes,
      memory: {
        maxBytes: values.maxMemory,
        machineBytes: machineBytes(),
        ownProcess: processMemory(values.maxMemory),
      },
      cluster: clusterOptions(values, credentials, { version, showWaiting: () => notice.show() }),
      log: loaded.postgres && {
        database: new PostgresDatabase(loaded.postgres, environment),
        deadAfterMs: values.deadAfter,
        // Half of the timeout is reserved for requests, and stopping the node takes up to 4 s.
        finishMaxMs: (values.shutdownSeconds * 1_000) / 2 - 4_000,
        keepsDocuments: values.documentKeep === "disk",
      },
      archive: archiveOptions(values, environment.clock, () => notice.showRestore(logger)),
      kinds: loaded.sections.sessions,
      documents: { historyDays: values.documentHistoryDays },
    });
    const quickWrites = new QuickWrites(environment.clock);
    // In a cluster, a stalled sync on the event loop would also stop the heartbeats.
    environment.files.quickWrites = () => (node.requests.isAlone ? quickWrites : undefined);
    await notice.endRestore();
    const load: ReloadParts["load"] = (files) =>
      loadConfiguration({ flags, unplaced, environment: process.env, files, isForNode: true });
    const parts = { node, environment, credentials, load, version, signals, httpModule };
    await serve({ ...parts, values: { ...values, http: notice.http } });
  } catch (error) {
    const code = error instanceof TrubaError ? `${error.code}: ` : "";
    process.stderr.write(`truba: ${code}${errorText(error)}${optionHint(error)}\n`);
    const badConfiguration = error instanceof TrubaError && error.code === "BADCONFIG";
    // Leftovers of a failed start, such as an open log, must not keep the process alive.
    process.exit(badConfiguration ? badConfigurationExitCode : startFailedExitCode);
  }
}

interface ServeParts extends Pick<ReloadParts, "credentials" | "load"> {
  readonly node: Node;
  readonly environment: Environment;
  readonly values: OptionValues;
  readonly version: string;
  readonly signals: StopSignals;
  /** Not loaded if HTTP is disabled, because Fastify costs start time and memory. */
  readonly httpModule: { readonly HttpPort: typeof HttpPort } | undefined;
}

/** Creates the ports, document links and deliveries, without starting any of them. */
function createSurfaces(parts: ServeParts, advertised: Address) {
  const { node, environment, values, credentials, version, httpModule } = parts;
  const { clock, logger } = environment;
  const { access, loaded } = credentials;
  const deliveries = new NodeDeliveries(node, environment, loaded.sections.handlers);
  const apply = ({ tls, sections }: LoadedConfiguration): void => {
    if (tls !== undefined) http?.replaceTls(tls);
    deliveries.replaceSecrets(sections.handlers);
  };
  const rereadFiles = () => {
    const facts = { name: node.identity.name, membersCount: node.cluster.nodes().length };
    return reloadNode({ ...parts, node: facts, apply });
  };
  const shared = { node, clock, logger, advertised, version, access, deliveries, rereadFiles };
  const filesMax = openFilesMax();
  const bounds = connectionBounds(filesMax);
  if (bounds.clients < limits.connectionsMaxCount)
    logger.info(
      { filesMax, ...bounds },
      "the open file limit (ulimit -n) reduces the maximum connections",
    );
  const connectionsMaxCount = bounds.clients;
  const context = new ServerContext({ ...shared, processFacts, connectionsMaxCount });
  const port = new ClientPort(context, new CommandIndex(commandTable()), credentials.encryption);
  const origins = values.httpOrigins ?? [];
  const freeBytes = (): number => environment.files.freeBytesSync(values.data);
  const linked = { peers: values.documentPeers ?? [], listens: values.http !== "off" };
  const links = documentLinks(node, environment, linked, credentials.dialers);
  const upgrades = new Upgrades({ routes: documentUpgrades(links), clock, logger });
  const http: HttpPort | undefined =
    httpModule &&
    new httpModule.HttpPort({
      context,
      access,
      tls: loaded.tls,
      origins,
      insecure: values.insecure,
      upgrades,
      freeBytes,
      bounds: { connectionsMaxCount: bounds.http },
    });
  context.mounts = new NodeConsole(context, http?.activity);
  return { context, port, http, links, deliveries };
}

async function serve(parts: ServeParts): Promise<void> {
  const { node, environment, values, credentials, version, signals } = parts;
  const { clock, logger, network } = environment;
  const { access, loaded } = credentials;
  const { tls } = loaded;
  const advertised = { ...(values.advertise ?? values.listen) };
  const { context, port, http, links, deliveries } = createSurfaces(parts, advertised);
  warnOfPlainPeers(values, credentials, logger);
  warnOfExposure(logger, values, loaded);
  warnOfLiteralPath(logger, values.data);
  let address: Address;
  let httpAddress: Address | undefined;
  const graceMs = (values.shutdownSeconds * 1_000) / 2;
  const running: ServingNode = {
    node,
    clock,
    port,
    http,
    links,
    deliveries,
    graceMs,
    failed: false,
  };
  signals.setStopProcedure((progress) => stopGracefully(running, logger, progress));
  node.peers.own.departure = {
    finishWork: () => finishWork(running),
    removed: () => signals.stop(),
  };
  links.start();
  try {
    address = await port
      .listen(network, values.listen)
      .catch(withAddressHint("--listen HOST:PORT"));
    if (advertised.port === 0) advertised.port = address.port;
    if (values.http !== "off")
      httpAddress = await http?.listen(values.http).catch(withAddressHint(httpAddressHint));
    const own = { address: advertised, client: address, http: httpAddress };
    const configured = { configuredHttp: values.http, certificate: tls?.certificate };
    const reached = advertisedHttp({ ...own, ...configured }, logger);
    await contactPeers(node, { address: advertised, http: reached });
  } catch (error) {
    links.stop();
    await port.close();
    await node.stop();
    throw error;
  }
  warnIfSingleVoter(context);
  context.mounts?.record();
  deliveries.run();
  node.onFatal((error) => {
    running.failed = true;
    const isRefused = error instanceof TrubaError && error.code === "BADCONFIG";
    process.stderr.write(
      `truba: ${isRefused ? error.code : "emergency stop"}: ${errorText(error)}\n`,
    );
    const exitCode = isRefused ? badConfigurationExitCode : emergencyExitCode;
    // Pending HTTP responses can only be errors, so they are not awaited.
    void Promise.allSettled([port.stop(), closeArchive(running)]).then(() =>
      process.exit(exitCode),
    );
  });
  const url = urlOf(httpAddress, loaded);
  const place = node.cluster.database?.name ?? values.data;
  process.stdout.write(readyLine({ version, address, url, place }));
  process.stdout.write(
    hints({ address, url, secret: access.required, encrypted: tls !== undefined }),
  );
}

function urlOf(http: Address | undefined, { tls }: LoadedConfiguration): string | undefined {
  return http && `${tls === undefined ? "http" : "https"}://${addressText(http)}`;
}

async function contactPeers(
  node: Node,
  own: { address: Address; http: Address | undefined },
): Promise<void> {
  if (node.database === undefined) {
    node.peers.start(own);
    await node.peers.settled(limits.peerSilenceMaxMs);
  } else if (!isWildcard(own.address)) await node.database.advertise(own);
}

/** A hint for an error caused by an option that conflicts with the stored identity. */
function optionHint(error: unknown): string {
  const option = conflictingOption(errorText(error));
  if (option === undefined) return "";
  return `\nOmit --${keyOf(option)} (${environmentNameOf(option)}, ${keyOf(option)} in truba.yaml), or choose another directory with --data`;
}

/** Next steps for a running node: commands to paste into another terminal, and the console. */
function hints(parts: {
  address: Address;
  url: string | undefined;
  secret: boolean;
  encrypted: boolean;
}): string {
  const { address, url, secret, encrypted } = parts;
  const key = "0d5d3807-5fbf-4228-a657-5a091c4e497f";
  const host = address.host === "127.0.0.1" ? "" : ` -h ${address.host}`;
  const cli = `redis-cli${host} -p ${address.port}${encrypted ? " --tls" : ""}${secret ? " -a TOKEN" : ""}`;
  return [
    "Try, in another terminal:",
    `  ${cli} SET ${key} hello`,
    `  ${cli} QUEUE.PUSH default 'a task'`,
    `  npx truba repl -H ${address.host} -P ${address.port}`,
    `  npx truba status --address ${addressText(address)}`,
    ...(url === undefined ? [] : [`The console is at ${url}/`]),
    "Stop it with Ctrl-C.",
    "",
  ].join("\n");
}

/** Earlier versions took quotes and `~` in paths literally. Such a directory is still used. */
function warnOfLiteralPath(logger: Logger, data: string): void {
  const meant = intendedPath(data);
  if ("path" in meant && meant.path === data) return;
  const text =
    "the data directory's path is used literally; stop the node and move the data to a plain path";
  logger.warn({ data }, text);
}

/** Warns of settings that are allowed but risky. */
function warnOfExposure(
  logger: Logger,
  values: OptionValues,
  { tls, sections }: LoadedConfiguration,
): void {
  const exposed = [values.listen, values.http]
    .filter((address) => address !== "off" && !isLoopback(address.host))
    .map((address) => (address === "off" ? address : addressText(address)));
  if (exposed.length > 0 && sections.tokens.length === 0) {
    logger.warn(
      { exposed },
      "authentication is off; anyone who can connect can read and write all data",
    );
  } else if (exposed.length > 0 && tls === undefined) {
    logger.warn({ exposed }, "TLS is off; tokens and data are sent unencrypted");
  }
  if (tls === undefined) return;
  const ends = certificateExpiry(tls.certificate);
  const daysLeft = Math.floor((ends.getTime() - Date.now()) / 86_400_000);
  if (daysLeft < 30)
    logger.warn({ ends, daysLeft }, "the TLS certificate expires soon or has expired");
}

/** Stops accepting requests, completes those in flight, and makes their writes durable. */
export async function stopGracefully(
  running: ServingNode,
  logger: Logger,
  { waitFor, remainingMs }: StopProgress,
): Promise<number> {
  const { node, clock, port, http, links, graceMs } = running;
  try {
    waitFor("leadership transfer");
    await node.peers.transferLeadership();
    // The ports stay open meanwhile, because a handler may be a client too.
    waitFor("handlers and workers");
    await finishWork(running);
    waitFor("another member to receive the documents");
    await node.peers.own.handOverDocuments();
    if (
      node.database === undefined &&
      node.cluster.nodes().some(({ isSelf, isUp }) => isUp && !isSelf)
    ) {
      waitFor("clients to move to another node");
      // With a short --shutdown-seconds, the last steps must still have time.
      await delayInTicks(clock, Math.min(limits.stopLingerMs, graceMs / 2));
    }
    links.stop();
    await port.close();
    // Close the HTTP port too. Its last responses are sent while the node drains.
    waitFor("requests in flight");
    await Promise.all([http?.close(), node.drain()]);
    waitFor("clients to read their replies");
    await port.stop();
    waitFor(node.archive === undefined ? "the disk" : "the disk and the archive");
    // The archive may overrun its time by a quarter, and must then still report what remains.
    if (node.archive !== undefined) node.archive.closeMaxMs = remainingMs() * 0.7;
    await node.stop();
    logger.info({}, "stopped");
    if (running.failed) return emergencyExitCode;
    const unarchived = node.archive?.closeError;
    if (unarchived === undefined) return 0;
    process.stderr.write(`truba: ${unarchived.code}: ${unarchived.message}\n`);
    return notArchivedExitCode;
  } catch (error) {
    logger.error({ error: errorText(error) }, "shutdown failed");
    return emergencyExitCode;
  }
}

/** After a failure, the last writes may never be readable again. The disk may also hang. */
async function closeArchive({ node, clock }: ServingNode): Promise<void> {
  if (node.archive === undefined) return;
  await Promise.race([node.stop(), delayInTicks(clock, limits.archiveCloseMaxMs)]);
}

async function finishWork({ node, deliveries, graceMs }: ServingNode): Promise<void> {
  await Promise.all([deliveries.stop(graceMs), node.finishWork(graceMs)]);
}

/**
 * Exits on any uncaught error, because a process that hit a bug must not acknowledge more writes.
 */
function stopOnBugs(logger: Logger): void {
  const stop = (error: unknown): void => {
    logger.error(
      { error: Error.isError(error) ? (error.stack ?? error.message) : String(error) },
      "stopping the node after an internal error",
    );
    process.exit(emergencyExitCode);
  };
  process.on("uncaughtException", stop);
  process.on("unhandledRejection", stop);
}
