/** The routes of the HTTP API, for the HTTP port and for mounted consoles. */
import type { ActivityRecorder } from "../status/activity-recorder.ts";
import { apiPage } from "./api-page.ts";
import type { DocumentStreams } from "./document-streams.ts";
import { openApiOf } from "./openapi.ts";
import type { Route } from "./route.ts";
import { batchRoute } from "./routes/batch-route.ts";
import { documentEventRoute } from "./routes/document-event-routes.ts";
import { documentVerbRoutes } from "./routes/document-verb-routes.ts";
import { documentRoutes } from "./routes/document-routes.ts";
import { exerciseRoutes } from "./routes/exercise-routes.ts";
import { memberRoutes } from "./routes/member-routes.ts";
import { nodeRoutes, type NodeRoutesParts } from "./routes/node-routes.ts";
import { overviewRoutes } from "./routes/overview-routes.ts";
import { queueRoutes } from "./routes/queue-routes.ts";
import { recordRoutes } from "./routes/record-routes.ts";
import { reloadRoute } from "./routes/reload-route.ts";
import { scheduleRoutes } from "./routes/schedule-routes.ts";
import { sessionRoutes } from "./routes/session-routes.ts";
import { workflowRoutes } from "./routes/workflow-routes.ts";
import { subscriptionRoutes } from "./routes/subscription-routes.ts";
import { staticRoute, staticRoutes } from "./static-files.ts";
import type { EventSubscriptions } from "./subscriptions.ts";
import { plainRoutes } from "./verb-routes.ts";

interface RouteTableParts extends NodeRoutesParts {
  readonly activity: ActivityRecorder;
  readonly documentStreams: DocumentStreams;
  /** If absent, workers cannot subscribe. */
  readonly subscriptions?: EventSubscriptions;
}

export function routeTable(parts: RouteTableParts): readonly Route[] {
  const { context, subscriptions } = parts;
  const { requests, documents } = context.node;
  return [
    ...recordRoutes(requests, context.node),
    ...queueRoutes(requests),
    ...sessionRoutes(requests),
    ...workflowRoutes(requests),
    ...scheduleRoutes(requests),
    batchRoute(requests),
    ...(subscriptions === undefined ? [] : subscriptionRoutes(requests, subscriptions)),
    ...documentRoutes(documents),
    ...documentVerbRoutes(requests, documents),
    documentEventRoute(parts.documentStreams),
    ...exerciseRoutes(documents),
    ...plainRoutes(requests),
    ...nodeRoutes(parts),
    ...overviewRoutes(context, parts.activity),
    ...memberRoutes(context),
    reloadRoute(context),
    ...staticRoutes(),
  ];
}

/** Adds the OpenAPI document and its page. */
export function withDescription(routes: readonly Route[], version: string): readonly Route[] {
  const described = routes.filter(({ path }) => !unlisted.has(path));
  // Built on the first request, because it would slow down every startup.
  const document = () => openApiOf(described, version);
  const bytes = () => Buffer.from(JSON.stringify(document()), "utf8");
  const page = () => Buffer.from(apiPage(document()), "utf8");
  return [
    ...routes,
    staticRoute(
      "/openapi.json",
      "Get the OpenAPI 3.1 description of this API",
      bytes,
      "application/json",
    ),
    staticRoute("/api", "Show the API reference as a web page", page, "text/html; charset=utf-8"),
  ];
}

/** Page assets, which the OpenAPI document omits. */
const unlisted: ReadonlySet<string> = new Set(["/page.css", "/page.js", "/icon.svg"]);
