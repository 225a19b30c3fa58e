/** A node's side of mounted consoles. The first request loads the routes. */
import { unloadable } from "../../base/unloadable.ts";
import { stopping } from "../../node/readiness.ts";
import type { ConsoleBackend, ConsoleRequest, ConsoleService } from "../../protocol/console.ts";
import { ActivityRecorder } from "../status/activity-recorder.ts";
import type { ServerContext } from "../server-context.ts";
import type { MountedRoutes } from "./mounted-routes.ts";

export class NodeConsole implements ConsoleService {
  readonly #context: ServerContext;
  #activity: ActivityRecorder | undefined;
  #ownActivity: ActivityRecorder | undefined;
  #routes: MountedRoutes | undefined;
  #isStopped = false;

  /** `activity` is the recorder of the node's HTTP port, if it has one. */
  constructor(context: ServerContext, activity?: ActivityRecorder) {
    this.#context = context;
    this.#activity = activity;
  }

  record(): ActivityRecorder {
    if (this.#activity !== undefined) return this.#activity;
    this.#activity = this.#ownActivity = new ActivityRecorder(this.#context);
    void this.#activity.run();
    return this.#activity;
  }

  async *answer(request: ConsoleRequest, signal: AbortSignal): ReturnType<ConsoleBackend> {
    const loaded = await import("./mounted-routes.ts").catch(unloadable);
    if (this.#isStopped) throw stopping();
    this.#routes ??= new loaded.MountedRoutes(this.#context, this.record());
    yield* this.#routes.answer(request, signal);
  }

  stop(): void {
    this.#isStopped = true;
    this.#ownActivity?.stop();
    this.#routes?.stop();
  }
}
