/** Schedules, below the queue or the kind that they belong to. */
import { TrubaError } from "../../../base/errors.ts";
import type { Requests } from "../../../node/requests.ts";
import type { VerbOf } from "../../../protocol/requests.ts";
import { verbs } from "../../../protocol/verbs.ts";
import type { Route } from "../route.ts";
import { type VerbRoute, verbRoute } from "../verb-routes.ts";

const targets = [
  { base: "/v1/queues/{queue}/schedules", without: ["kind"] },
  { base: "/v1/sessions/kinds/{kind}/schedules", without: ["queue", "priority"] },
];

export function scheduleRoutes(requests: Requests): readonly Route[] {
  const route = <V extends VerbOf<"schedule">>(parts: Omit<VerbRoute<V>, "group" | "summary">) =>
    verbRoute(requests, { ...parts, group: "schedules", summary: verbs[parts.verb].help });
  const ofTargets = targets.flatMap(({ base, without }) => {
    const path = `${base}/{schedule}`;
    return [
      route({ verb: "schedule.list", method: "GET", path: base, without }),
      route({
        verb: "schedule.create",
        method: "PUT",
        path,
        without,
        statuses: [201, 200],
        statusOf: ({ created }) => (created ? 201 : 200),
      }),
      route({ verb: "schedule.get", method: "GET", path, without }),
      ...(["pause", "resume", "run"] as const).map((word) =>
        route({ verb: `schedule.${word}`, method: "POST", path: `${path}/${word}`, without }),
      ),
      route({
        verb: "schedule.delete",
        method: "DELETE",
        path,
        without,
        errors: ["NOSCHEDULE"],
        refuse: ({ deleted }, { schedule }) =>
          deleted ? undefined : new TrubaError("NOSCHEDULE", `there is no schedule "${schedule}"`),
      }),
    ];
  });
  const without = ["queue", "kind"];
  return [
    route({ verb: "schedule.list", method: "GET", path: "/v1/schedules", without }),
    ...ofTargets,
  ];
}
