/** Schedules, below the queue, kind or workflow that they belong to. */
import { TrubaError } from "../../../base/errors.ts";
import type { Requests } from "../../../node/requests/requests.ts";
import { profileNames } from "../../../protocol/push-rules.ts";
import type { Route } from "../route.ts";
import { routeMaker } from "../verb-routes.ts";

const ofTasks = ["priority", ...profileNames];

const targets = [
  { base: "/v1/queues/{queue}/schedules", without: ["kind", "workflow"] },
  { base: "/v1/sessions/kinds/{kind}/schedules", without: ["queue", "workflow", ...ofTasks] },
  { base: "/v1/workflows/{workflow}/schedules", without: ["queue", "kind", ...ofTasks] },
] as const;

export function scheduleRoutes(requests: Requests): readonly Route[] {
  const route = routeMaker(requests);
  const ofTargets = targets.flatMap(({ base, without }) => {
    const path = `${base}/{schedule}` as const;
    return [
      route("schedule.list", `GET ${base}`, undefined, { without }),
      route("schedule.create", `PUT ${path}`, undefined, { without, statuses: [201, 200] }),
      route("schedule.get", `GET ${path}`, undefined, { without }),
      route("schedule.pause", `POST ${path}/pause`, undefined, { without }),
      route("schedule.resume", `POST ${path}/resume`, undefined, { without }),
      route("schedule.run", `POST ${path}/run`, undefined, { without }),
      route("schedule.delete", `DELETE ${path}`, undefined, {
        without,
        errors: ["NOSCHEDULE"],
        refuse: ({ deleted }, { schedule }) =>
          deleted ? undefined : new TrubaError("NOSCHEDULE", `there is no schedule "${schedule}"`),
      }),
    ];
  });
  const without = ["queue", "kind", "workflow"];
  return [route("schedule.list", "GET /v1/schedules", undefined, { without }), ...ofTargets];
}
