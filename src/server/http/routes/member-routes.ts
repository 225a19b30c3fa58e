/** `/v1/members` and `/v1/removals`: list the members, remove one, and wait for its removal. */
import { must } from "../../../base/assert.ts";
import { delay } from "../../../base/time/clock.ts";
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { shown } from "../../../base/shown-value.ts";
import { member, members } from "../../../protocol/cluster-status.ts";
import { duration, flag, text } from "../../../protocol/verbs/field.ts";
import { beginRemoval, membersOf, removalText } from "../../members.ts";
import type { ServerContext } from "../../server-context.ts";
import { type HttpCall, type Route, jsonAnswer } from "../route.ts";

const checkEveryMs = 100;

const progressFields = {
  id: member.id,
  complete: flag("true once the cluster has no member with this id"),
  removal: member.removal,
};

export function memberRoutes(context: ServerContext): readonly Route[] {
  return [
    {
      method: "GET",
      path: "/v1/members",
      group: "node",
      role: "read",
      summary: "List the cluster's members",
      description: "Needs no majority.",
      answers: {
        200: {
          description: "this node's view of the members",
          json: { members },
        },
      },
      handle: ({ localHost }) =>
        jsonAnswer({ members: membersOf(context, context.addressAt(localHost)) }),
    },
    {
      method: "DELETE",
      path: "/v1/members/{name}",
      group: "node",
      role: "admin",
      summary: "Start removing a member",
      description:
        "The removal cannot be cancelled. Follow it at /v1/removals/{id}. Send both requests to a member that stays, because the removed member closes its connections.",
      parameters: { name: text("name of the member", { example: "retired-node" }) },
      query: { force: flag("allows a removal that leaves fewer voters").optional() },
      answers: {
        202: {
          description: "the removal has begun",
          json: progressFields,
          headers: { Location: "URL of the removal's progress" },
        },
      },
      errors: ["NOMEMBER", "BADCHANGE", "NOTSUPPORTED"],
      handle: async ({ parameters, query }) => {
        const removal = { name: must(parameters["name"]), force: query["force"] === true };
        const id = await beginRemoval(context, removal);
        const headers = { location: `/v1/removals/${id}` };
        return { ...jsonAnswer(progressOf(context, id), 202), headers };
      },
    },
    {
      method: "GET",
      path: "/v1/removals/{id}",
      group: "node",
      role: "read",
      summary: "Get the progress of a member's removal",
      parameters: { id: text("the member's id", { example: "4811096377210734" }) },
      query: {
        waitMs: duration("how long to wait for the removal to complete", {
          max: limits.waitMaxMs,
          example: 0,
        }).optional(),
      },
      answers: {
        200: {
          description: "the progress, once the removal completes or waitMs elapses",
          json: progressFields,
        },
      },
      handle: async (call) => jsonAnswer(await awaitedProgress(context, call)),
    },
  ];
}

async function awaitedProgress(context: ServerContext, { parameters, query, signal }: HttpCall) {
  const given = must(parameters["id"]);
  const id = /^\d+$/.test(given) ? Number(given) : NaN;
  if (!Number.isSafeInteger(id))
    throw new TrubaError(
      "BADVALUE",
      `id is ${shown(given)}; it must be the id of a member, a whole number`,
    );
  const { clock } = context;
  const untilMs = clock.monotonicMs() + Number(query["waitMs"] ?? 0);
  for (;;) {
    const progress = progressOf(context, id);
    const leftMs = untilMs - clock.monotonicMs();
    if (progress.complete || leftMs <= 0) return progress;
    await delay(clock, Math.min(leftMs, checkEveryMs));
    signal.throwIfAborted();
  }
}

/** `removal` is also absent until this node learns that the member is leaving. */
function progressOf({ node }: ServerContext, id: number) {
  const found = node.cluster.nodes().find((known) => known.node === id);
  return {
    id,
    complete: found === undefined,
    removal: found && removalText(node.cluster, found),
  };
}
