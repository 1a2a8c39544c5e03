/**
 * DescribeClientQuotas and AlterClientQuotas, versions 0-1 (KIP-546). The errors are those of Apache Kafka. All valid entries of a request
 * are one metadata change.
 * Not supported: quotas of IP addresses. Their list is empty, and setting one is refused.
 */
import {
  AlterClientQuotas,
  type AlterClientQuotasRequest,
  DescribeClientQuotas,
  type DescribeClientQuotasRequest,
  errorCode,
} from "../../protocol/mod.ts";
import { type AccessRecord, QUOTA_KEYS, type QuotaEntity, refused, type Result } from "../../state/mod.ts";
import { duplicates } from "../duplicates.ts";
import { onCluster } from "../security/access/rules.ts";
import { type AnyHandler, handler } from "../handler.ts";

type Component = DescribeClientQuotasRequest["components"][number];
type Entry = AlterClientQuotasRequest["entries"][number];

const ENTITY_TYPES: readonly string[] = ["user", "client-id", "ip"];
const FIELDS = new Map<string, keyof QuotaEntity>([["user", "user"], ["client-id", "clientId"]]);
const VALUE_MAX = 2 ** 63;
const MATCH_TYPES = ["MATCH_TYPE_EXACT", "MATCH_TYPE_DEFAULT", "MATCH_TYPE_SPECIFIED"];
const EXACT = 0;
const SPECIFIED = 2;

const OK: Result<null> = { ok: true, value: null };
const invalid = (message: string) => refused("INVALID_REQUEST", message);
const NO_IP_QUOTAS = invalid("Cannot set a quota for an IP address: use max.connections.per.ip and max.connection.creation.rate");

export const clientQuotas: readonly AnyHandler[] = [
  handler({
    api: DescribeClientQuotas,
    access: onCluster("describe-configs"),
    async handle(request, { services, deadline }) {
      const checked = checkFilter(request.components);
      if (!checked.ok) return { errorCode: errorCode(checked.error), errorMessage: checked.message, entries: null };
      await services.controller.current(deadline);
      const entries = Array.from(services.controller.image.access.quotas.values(), ({ entity, values }) => ({
        entity: partsOf(entity),
        values: Object.entries(values).map(([key, value]) => ({ key, value })),
      }));
      return { errorCode: 0, errorMessage: "", entries: entries.filter(({ entity }) => matches(entity, request)) };
    },
    refuse: (_request, error, errorMessage) => ({ errorCode: errorCode(error), errorMessage, entries: null }),
  }),

  handler({
    api: AlterClientQuotas,
    access: onCluster("alter-configs"),
    async handle({ entries, validateOnly }, { services, deadline }) {
      const repeated = duplicates(entries.map(identityOf));
      const rows = entries.map((entry) =>
        repeated.has(identityOf(entry)) ? invalid("Cannot change the quotas of an entity twice in one request") : recordsOf(entry)
      );
      const records = rows.flatMap((row) => row.ok ? row.value : []);
      const outcome = validateOnly || records.length === 0 ? OK : await services.controller.changeAccess(records, deadline);
      return {
        entries: rows.map((checked, at) => {
          const row = checked.ok ? outcome : checked;
          return { errorCode: row.ok ? 0 : errorCode(row.error), errorMessage: row.ok ? null : row.message, entity: entries[at]!.entity };
        }),
      };
    },
    refuse: ({ entries }, error, errorMessage) => ({
      entries: entries.map(({ entity }) => ({ errorCode: errorCode(error), errorMessage, entity })),
    }),
  }),
];

function checkFilter(components: readonly Component[]): Result<null> {
  const types = new Set<string>();
  for (const { entityType, matchType, match } of components) {
    const matchName = MATCH_TYPES[matchType];
    if (entityType === "") return invalid("Invalid empty entity type.");
    if (types.has(entityType)) return invalid(`Entity type ${entityType} cannot appear more than once in the filter.`);
    if (matchName === undefined) return invalid(`Unknown match type ${matchType}`);
    if (matchType === EXACT && match === null) return invalid(`Request specified ${matchName}, but set match string to null.`);
    if (matchType !== EXACT && match !== null) return invalid(`Request specified ${matchName}, but also specified a match string.`);
    types.add(entityType);
  }
  const unknown = [...types].find((type) => !ENTITY_TYPES.includes(type));
  if (unknown !== undefined) return refused("UNSUPPORTED_VERSION", `Unsupported entity type ${unknown}`);
  if (types.has("ip") && types.size > 1) {
    return invalid(
      "Invalid entity filter component combination. IP filter component should not be used with user or clientId filter component.",
    );
  }
  return OK;
}

/** Returns the entity in the form of Kafka's messages. */
function partsOf(entity: QuotaEntity): Entry["entity"] {
  return [...FIELDS].flatMap(([entityType, field]) => entity[field] === undefined ? [] : [{ entityType, entityName: entity[field] }]);
}

function matches(parts: Entry["entity"], { components, strict }: DescribeClientQuotasRequest): boolean {
  return (!strict || parts.length === components.length) && components.every(({ entityType, matchType, match }) => {
    const part = parts.find((part) => part.entityType === entityType);
    return part !== undefined && (matchType === SPECIFIED || part.entityName === match);
  });
}

/** Returns the records for the changes of one entity, or why all of them are refused. */
function recordsOf({ entity: parts, ops }: Entry): Result<readonly AccessRecord[]> {
  if (parts.length === 0) return invalid("Invalid empty client quota entity");
  const entity: { user?: string | null; clientId?: string | null } = {};
  for (const { entityType, entityName } of parts) {
    if (!ENTITY_TYPES.includes(entityType)) return invalid(`Unhandled client quota entity type: ${entityType}`);
    if (entityName === "") return invalid(`Empty ${entityType} not supported`);
    const field = FIELDS.get(entityType);
    if (field === undefined) return parts.length === 1 && ops.every(({ remove }) => remove) ? { ok: true, value: [] } : NO_IP_QUOTAS;
    if (field in entity) return invalid(`Entity type ${entityType} cannot appear more than once in an entity`);
    entity[field] = entityName;
  }
  const [repeated] = duplicates(ops.map(({ key }) => key));
  if (repeated !== undefined) return invalid(`Duplicate quota key ${repeated}`);
  const records: AccessRecord[] = [];
  for (const { key: name, value, remove } of ops) {
    const key = QUOTA_KEYS.find((key) => key === name);
    if (!remove) {
      if (key === undefined) return invalid(`Invalid configuration key ${name}`);
      if (!(value > 0)) return invalid(`Quota ${key} must be greater than 0`);
      if (value > VALUE_MAX) return invalid(`Proposed value for ${key} is too large for a LONG.`);
      if (key.endsWith("byte_rate") && !Number.isInteger(value)) return invalid(`${key} cannot be a fractional value.`);
    }
    if (key !== undefined) records.push({ type: "quotaChanged", entity, key, value: remove ? null : value });
  }
  return { ok: true, value: records };
}

const identityOf = ({ entity }: Entry): string => entity.map((part) => JSON.stringify([part.entityType, part.entityName])).sort().join();
