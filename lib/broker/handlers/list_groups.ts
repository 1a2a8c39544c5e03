/**
 * ListGroups, versions 0-5: the groups that this node coordinates.
 * - Filters by state (v4, KIP-518) and type (v5, KIP-848) ignore upper and lower case. An unknown name matches no group.
 * - The error is COORDINATOR_LOAD_IN_PROGRESS until all groups are loaded.
 * - The error is COORDINATOR_NOT_AVAILABLE if a load has failed, or if this node may have missed its election as a coordinator.
 */
import { errorCode, ListGroups, type ListGroupsRequest, type ListGroupsResponse } from "../../protocol/mod.ts";
import { filtered, hasOnCluster, maySee } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

export const listGroups = handler<ListGroupsRequest, ListGroupsResponse>({
  api: ListGroups,
  access: filtered((response, context) => ({
    ...response,
    groups: response.groups.filter(({ groupId }) => hasOnCluster(context, "describe") || maySee(context, "group", groupId)),
  })),

  async handle(request, { services, deadline }) {
    if (!await services.controller.current(deadline)) {
      return this.refuse(request, "COORDINATOR_NOT_AVAILABLE", "The metadata may be outdated");
    }
    const states = new Set(request.statesFilter.map(normalized));
    const types = new Set(request.typesFilter.map(normalized));
    const { error, groups } = services.groups.list();
    return {
      errorCode: errorCode(error),
      groups: groups
        .filter(({ state, type }) => (states.size === 0 || states.has(normalized(state))) && (types.size === 0 || types.has(type)))
        .map(({ groupId, protocolType, state, type }) => ({ groupId, protocolType, groupState: state, groupType: type })),
    };
  },

  refuse: (_request, error) => ({ errorCode: errorCode(error), groups: [] }),
});

function normalized(name: string): string {
  return name.trim().toLowerCase();
}
