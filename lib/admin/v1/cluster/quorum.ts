/** Operations on the Raft group that stores the metadata: show it, and change its voters by hand. */
import { z } from "@hono/zod-openapi";
import { isUnexpected, type Services } from "../../../broker/mod.ts";
import type { Deadline } from "../../../io/mod.ts";
import { nodeId } from "../../../protocol/mod.ts";
import { type Api, brokerParam, count, field, onCluster, Refused, shortWait } from "../../../http/api/mod.ts";

const tag = "cluster";

const Replica = z.object({
  id: field(z.int().min(0), "Id of the node", 1),
  logEndOffset: field(z.int(), "Last entry in the node's log; -1 if unknown", 42),
  lastFetchMs: field(z.int(), "Time of the last message from the node, in milliseconds since 1970; -1 if unknown", 1760000000000),
  lastCaughtUpMs: field(z.int(), "Last time when the node had all entries, in milliseconds since 1970; -1 if unknown", 1760000000000),
});

export const Quorum = z.object({
  leader: field(z.int().nullable(), "Node that leads the quorum; null if there is none", 1),
  term: count("Raft term of the leader", 7),
  highWatermark: field(z.int(), "Last committed entry", 42),
  voters: field(z.array(Replica), "Voters of the quorum", []),
  observers: field(z.array(Replica), "Nodes that receive the metadata without voting", []),
}).openapi("Quorum");

const ENDS_AUTOMATIC = "Sets `controller.quorum.size` to `manual`: the cluster no longer adds voters or replaces dead ones by itself.";

export function quorumRoutes(api: Api, services: Services): void {
  api.add({
    method: "get",
    path: "/v1/quorum",
    id: "getQuorum",
    tag,
    summary: "Show the metadata quorum",
    description:
      "The Raft group that stores the cluster's metadata, as its leader knows it. If the leader does not respond within one second, " +
      "the node returns its own state, with -1 for the other voters, and without other observers.",
    access: [onCluster("describe")],
    answer: Quorum,
    answers: { 200: "The quorum" },
    skipsMetadataUpdate: true,
  }, ({ deadline }) => shown(services, deadline));

  api.add({
    method: "put",
    path: "/v1/quorum/voters/{broker}",
    id: "addVoter",
    tag,
    summary: "Add a voter",
    description: `Makes an observer a voter. It must have caught up. ${ENDS_AUTOMATIC}`,
    params: { broker: brokerParam },
    access: [onCluster("alter")],
    answer: Quorum,
    answers: { 200: "The quorum after the change" },
    problems: [409, 507],
  }, ({ params, deadline }) => change(services, params.broker, true, deadline));

  api.add({
    method: "delete",
    path: "/v1/quorum/voters/{broker}",
    id: "removeVoter",
    tag,
    summary: "Remove a voter",
    description: `Makes a voter an observer. Most of the other voters must be running. ${ENDS_AUTOMATIC}`,
    params: { broker: brokerParam },
    access: [onCluster("alter")],
    answer: Quorum,
    answers: { 200: "The quorum after the change" },
    problems: [404, 507],
  }, ({ params, deadline }) => change(services, params.broker, false, deadline));
}

async function change(services: Services, id: number, isVoter: boolean, deadline: Deadline) {
  const row = await services.controller.changeVoter(nodeId(id), isVoter, deadline);
  if (!row.ok) throw new Refused(row.error, row.message);
  return await shown(services, deadline);
}

async function shown({ controller, io }: Services, deadline: Deadline) {
  const { leader, term, highWatermark, voters, observers } = await controller.leaderQuorum(shortWait(io, deadline)).catch((error) => {
    if (isUnexpected(error)) throw error;
    return controller.quorum();
  });
  return { status: 200 as const, body: { leader, term, highWatermark, voters: [...voters], observers: [...observers] } };
}
