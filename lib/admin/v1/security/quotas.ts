/** Operations on client quotas (KIP-546). */
import { z } from "@hono/zod-openapi";
import type { Services } from "../../../broker/mod.ts";
import { entityKey, QUOTA_KEYS, type QuotaEntity, type QuotaKey } from "../../../state/mod.ts";
import { type Api, field, nextCursor, onCluster, pageByText, pageQuery } from "../../../http/api/mod.ts";
import { changeAccess } from "./change_access.ts";

const tag = "security";

const name = (what: string, example: string) =>
  field(z.string().min(1).max(1_000).nullable().optional(), `${what}. Null: the default for each one. Absent: any`, example);
const entity = { user: name("Name of a user", "alice"), clientId: name("A client id", "billing-1") };

const bytes = (what: string) => field(z.int().min(1).nullable(), `${what} bytes per second on each node`, 1048576);
const share = (description: string) => field(z.number().min(0.001).max(1e9).nullable(), description, 50);
const values = z.object(
  {
    producer_byte_rate: bytes("Produced"),
    consumer_byte_rate: bytes("Fetched"),
    request_percentage: share("Time for requests on each node, in percent of one thread"),
    controller_mutation_rate: share("Created or deleted partitions per second"),
  } satisfies Record<QuotaKey, z.ZodType>,
).partial().shape;

export const Quota = z.object({ ...entity, ...values }).openapi("Quota");
export const QuotaPage = z.object({ quotas: field(z.array(Quota), "Ordered by user and client id", []), nextCursor }).openapi("QuotaPage");
const QuotaChange = z.strictObject({ ...entity, ...values })
  .refine(({ user, clientId }) => user !== undefined || clientId !== undefined, "an object with `user` or `clientId`")
  .openapi("QuotaChange");

export function quotaRoutes(api: Api, services: Services): void {
  const { controller } = services;
  api.add({
    method: "get",
    path: "/v1/quotas",
    id: "listQuotas",
    tag,
    summary: "List quotas",
    description: "The limits of users and client ids.",
    query: pageQuery,
    access: [onCluster("describe-configs")],
    answer: QuotaPage,
    answers: { 200: "A page of quotas" },
  }, ({ query }) => {
    const { rows, nextCursor } = pageByText(controller.image.access.quotas.values(), ({ entity }) => entityKey(entity), query);
    return { status: 200, body: { quotas: rows.map(({ entity, values }) => ({ ...entity, ...values })), nextCursor } };
  });

  api.add({
    method: "patch",
    path: "/v1/quotas",
    id: "changeQuota",
    tag,
    summary: "Set and remove a quota",
    description: "Changes the limits of a user, a client id, or both together. Null removes a limit. Absent limits stay as they are.",
    body: QuotaChange,
    access: [onCluster("alter-configs")],
    audited: ({ body }) => ({ quota: body }),
    answer: Quota,
    answers: { 200: "The quota after the change" },
    problems: [507],
  }, async ({ body: { user, clientId, ...limits }, deadline }) => {
    const entity: QuotaEntity = { ...user !== undefined && { user }, ...clientId !== undefined && { clientId } };
    const keys = QUOTA_KEYS.filter((key) => limits[key] !== undefined);
    await changeAccess(services, keys.map((key) => ({ type: "quotaChanged", entity, key, value: limits[key] ?? null })), deadline);
    return { status: 200, body: { ...entity, ...controller.image.access.quotas.get(entityKey(entity))?.values } };
  });
}
