/** Users, ACLs and quotas: a part of the cluster metadata. */
export * from "./authorize.ts";
export { AccessState } from "./state.ts";
export * from "./types.ts";
