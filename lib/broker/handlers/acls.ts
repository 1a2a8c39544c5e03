/**
 * DescribeAcls, CreateAcls and DeleteAcls, versions 1-3 (KIP-140, KIP-290).
 * - Without an authorizer, the error is SECURITY_DISABLED, as in Apache Kafka. Tools such as MirrorMaker 2 expect exactly this error.
 * - All valid changes of a request are one metadata change. This node enforces them when it responds.
 * - Creating an ACL that exists succeeds.
 */
import {
  type Acl,
  type AclFilter,
  aclProblem,
  CreateAcls,
  type CreateAclsRequest,
  type CreateAclsResponse,
  DeleteAcls,
  type DeleteAclsRequest,
  type DeleteAclsResponse,
  DescribeAcls,
  type DescribeAclsRequest,
  type DescribeAclsResponse,
  errorCode,
  matchesFilter,
} from "../../protocol/mod.ts";
import { refused, type Result } from "../../state/mod.ts";
import { aclFieldsOf, codedAcl } from "../security/access/acl_codes.ts";
import { onCluster } from "../security/access/rules.ts";
import { type AnyHandler, handler, type RequestContext } from "../handler.ts";

const NO_AUTHORIZER = "No Authorizer is configured.";
const OUTDATED = "Cannot read the ACLs: the metadata of this node may be outdated. Try again";

export const acls: readonly AnyHandler[] = [
  handler<DescribeAclsRequest, DescribeAclsResponse>({
    api: DescribeAcls,
    access: onCluster("describe"),
    async handle(request, { services: { authorizer, controller }, deadline }) {
      if (!authorizer.isOn) return this.refuse(request, "SECURITY_DISABLED", "No Authorizer is configured on the broker");
      const filter = filterOf(request);
      if (!filter.ok) return this.refuse(request, filter.error, filter.message);
      await controller.current(deadline);
      const found = [...controller.image.access.acls()].filter((acl) => matchesFilter(acl, filter.value)).map(codedAcl);
      const byPattern = Map.groupBy(
        found,
        ({ resourceType, patternType, resourceName }) => `${resourceType} ${patternType} ${resourceName}`,
      );
      return { errorCode: 0, errorMessage: "", resources: Array.from(byPattern.values(), (acls) => ({ ...acls[0]!, acls })) };
    },
    refuse: (_request, error, errorMessage) => ({ errorCode: errorCode(error), errorMessage, resources: [] }),
  }),

  handler<CreateAclsRequest, CreateAclsResponse>({
    api: CreateAcls,
    access: onCluster("alter"),
    async handle(request, context) {
      if (!context.services.authorizer.isOn) return this.refuse(request, "SECURITY_DISABLED", NO_AUTHORIZER);
      const rows = request.creations.map(aclOf);
      const changed = await change(rows.flatMap((row) => row.ok ? [row.value] : []), true, context);
      return { results: rows.map((row) => resultOf(row.ok ? changed : row)) };
    },
    refuse: ({ creations }, error, message) => ({ results: creations.map(() => resultOf(refused(error, message))) }),
  }),

  handler<DeleteAclsRequest, DeleteAclsResponse>({
    api: DeleteAcls,
    access: onCluster("alter"),
    async handle(request, context) {
      const { authorizer, controller } = context.services;
      if (!authorizer.isOn) return this.refuse(request, "SECURITY_DISABLED", NO_AUTHORIZER);
      // With outdated metadata, an ACL could stay although the client gets no error.
      if (!await controller.current(context.deadline)) return this.refuse(request, "REQUEST_TIMED_OUT", OUTDATED);
      const all = [...controller.image.access.acls()];
      const filters = request.filters.map(filterOf);
      const matches = filters.map((filter) => filter.ok ? all.filter((acl) => matchesFilter(acl, filter.value)) : []);
      const changed = await change([...new Set(matches.flat())], false, context);
      return {
        filterResults: filters.map((filter, at) => ({
          ...resultOf(filter.ok ? changed : filter),
          matchingAcls: changed.ok ? matches[at]!.map((acl) => ({ ...resultOf(changed), ...codedAcl(acl) })) : [],
        })),
      };
    },
    refuse: ({ filters }, error, message) => ({
      filterResults: filters.map(() => ({ ...resultOf(refused(error, message)), matchingAcls: [] })),
    }),
  }),
];

async function change(changed: readonly Acl[], isPresent: boolean, { services, deadline }: RequestContext): Promise<Result<null>> {
  if (changed.length === 0) return { ok: true, value: null };
  return await services.controller.changeAccess(changed.map((acl) => ({ type: "aclChanged", acl, isPresent })), deadline);
}

function resultOf(row: Result<unknown>) {
  return row.ok ? { errorCode: 0, errorMessage: null } : { errorCode: errorCode(row.error), errorMessage: row.message };
}

const CODED_FIELDS = ["resourceType", "patternType", "operation", "permission"] as const;

function aclOf(creation: CreateAclsRequest["creations"][number]): Result<Acl> {
  const acl = aclFieldsOf({ ...creation, patternType: creation.resourcePatternType });
  const problem = aclProblem(acl);
  return problem === null ? { ok: true, value: acl as Acl } : refused("INVALID_REQUEST", problem);
}

function filterOf(filter: DescribeAclsRequest): Result<AclFilter> {
  const fields = aclFieldsOf({
    ...filter,
    resourceType: filter.resourceTypeFilter,
    resourceName: filter.resourceNameFilter,
    patternType: filter.patternTypeFilter,
    principal: filter.principalFilter,
    host: filter.hostFilter,
  });
  const unknown = CODED_FIELDS.find((field) => fields[field] === "unknown");
  if (unknown !== undefined) return refused("INVALID_REQUEST", `Cannot use the filter: its ${unknown} is unknown`);
  const isOpen = (field: string, value: string | null) =>
    value === null || value === "any" && CODED_FIELDS.some((coded) => coded === field);
  return { ok: true, value: Object.fromEntries(Object.entries(fields).filter(([field, value]) => !isOpen(field, value))) };
}
