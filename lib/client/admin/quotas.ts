/** Lists and changes client quotas. Any broker accepts these requests. Source: KIP-546. */
import { AlterClientQuotas, DescribeClientQuotas } from "../../protocol/mod.ts";
import type { Quota, QuotaEntity } from "../admin_types.ts";
import { expectNoError } from "../errors.ts";
import type { AdminContext } from "./context.ts";

const ENTITY_TYPES = { user: "user", clientId: "client-id", ip: "ip" } as const;
const FIELDS = Object.keys(ENTITY_TYPES) as readonly (keyof QuotaEntity)[];

export function listQuotas(admin: AdminContext): Promise<readonly Quota[]> {
  const deadline = admin.deadline("list quotas");
  return admin.cluster.retry(deadline, async () => {
    const reply = await admin.cluster.call("any", DescribeClientQuotas, { components: [], strict: false }, { deadline });
    expectNoError(reply.errorCode, "list quotas", reply.errorMessage);
    return (reply.entries ?? []).map(({ entity, values }) => ({
      entity: Object.fromEntries(
        entity.map(({ entityType, entityName }) => [FIELDS.find((field) => ENTITY_TYPES[field] === entityType) ?? entityType, entityName]),
      ),
      values: Object.fromEntries(values.map(({ key, value }) => [key, value])),
    }));
  });
}

export async function alterQuotas(
  admin: AdminContext,
  of: QuotaEntity,
  values: Readonly<Record<string, number | null>>,
  validateOnly = false,
): Promise<void> {
  const deadline = admin.deadline("change quotas");
  const entity = FIELDS.flatMap((field) => of[field] === undefined ? [] : [{ entityType: ENTITY_TYPES[field], entityName: of[field] }]);
  const ops = Object.entries(values).map(([key, value]) => ({ key, value: value ?? 0, remove: value === null }));
  await admin.cluster.retry(deadline, async () => {
    const reply = await admin.cluster.call("any", AlterClientQuotas, { entries: [{ entity, ops }], validateOnly }, { deadline });
    for (const { errorCode, errorMessage } of reply.entries) expectNoError(errorCode, "change quotas", errorMessage);
  });
}
