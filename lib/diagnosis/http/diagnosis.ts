/** Lists what is wrong with the cluster. */
import { z } from "@hono/zod-openapi";
import type { Call } from "../../broker/mod.ts";
import { stopIfBroken } from "../../io/mod.ts";
import { OUTCOMES } from "../doctor/addresses.ts";
import type { FactCollector } from "../facts/fact_collector.ts";
import { checkFailed, FINDING_IDS, ordered, SEVERITIES } from "../findings/finding.ts";
import { groupFindings, type GroupTroubles } from "../findings/groups.ts";
import { diagnoser } from "../doctor/mod.ts";
import { type Api, field, flag, onCluster, text } from "../../http/api/mod.ts";

const node = (description: string) => field(z.int().min(0), description, 1);

const Finding = z.object({
  id: field(z.enum(FINDING_IDS), "Kind of the problem. Later versions keep these ids and add others", "disk-full"),
  severity: field(z.enum(SEVERITIES), "`error` if clients are affected now, otherwise `warning`", "error"),
  nodes: field(z.array(node("Id of a node")), "Nodes that need attention", [1]),
  problem: text("What is wrong", "The disk of node 1 is full"),
  impact: text("Why it matters", "The node rejects new records"),
  fixes: field(
    z.array(z.object({
      action: text("What to do", "Find the largest topics"),
      command: field(
        z.string().nullable(),
        "Shell command for this step, or null. Replace words in capitals, such as TOPIC",
        "barnabas cluster log-dirs",
      ),
    })),
    "Steps that fix the problem, the safest first",
    [],
  ),
}).openapi("Finding");

const Address = z.object({
  node: node("Node that advertises the address"),
  clusterId: text("Cluster of that node", "5L6g3nShT-eMCtK--X86sw"),
  name: text("Name of the listener", "PLAINTEXT"),
  address: text("Advertised host and port", "127.0.0.1:9092"),
  isForwarding: flag("Whether the listener forwards requests, so that the address may lead to any node", false),
  mayBePublished: flag("Whether the address looks like the published port of a container", false),
  hasServedRecords: flag("Whether a client has produced to the node or fetched from it, on any listener"),
  fromNode: field(
    z.object({
      outcome: field(z.enum(OUTCOMES), "`misdirected` if the address leads to another node or cluster", "ok"),
      detail: text("Description of the outcome", "works"),
    }),
    "Result of a connection from the node that received the request",
    { outcome: "ok", detail: "works" },
  ),
}).openapi("AdvertisedAddress");

export const Diagnosis = z.object({
  nodeId: node("Node that received the request"),
  nodes: field(z.array(node("Id of a node")), "Nodes that have answered", [1, 2, 3]),
  findings: field(z.array(Finding), "Problems, the most important first. Empty if nothing is wrong", []),
  notes: field(
    z.array(text("A note", "The address may work only from outside")),
    "Facts that may be intended, and doubts about addresses",
    [],
  ),
  addresses: field(z.array(Address), "Advertised addresses of the nodes that accept clients, for a check from another place", []),
}).openapi("Diagnosis");

export function diagnosisRoutes(api: Api, facts: FactCollector, troubledGroups: (call: Call) => Promise<GroupTroubles>): void {
  const diagnose = diagnoser(facts);
  api.add({
    method: "get",
    path: "/v1/diagnosis",
    id: "getDiagnosis",
    tag: "cluster",
    summary: "List what is wrong",
    description: "Problems of all nodes, with their impact and the commands that fix them, as `barnabas doctor` prints them. Also works " +
      "without a majority, and while the node starts. If there is a problem, the node checks again after a second, and reports that result.",
    access: [onCluster("describe")],
    answer: Diagnosis,
    answers: { 200: "The diagnosis, also if there are problems" },
    skipsMetadataUpdate: true,
  }, async (call) => {
    const checkGroups = troubledGroups(call).then(groupFindings).catch((error: unknown) => {
      stopIfBroken(facts.io, error);
      return [checkFailed(facts.nodeId, "the lag of groups", error)];
    });
    const [diagnosis, ofGroups] = await Promise.all([diagnose(), checkGroups]);
    return { status: 200, body: { ...diagnosis, findings: ordered([...diagnosis.findings, ...ofGroups]) } };
  });
}
