/** The records of a partition that a share group has not finished. The members of share groups are in `state/groups/share`. */
export * from "./stored_window.ts";
export type * from "./types.ts";
export { DeliveryWindow, noDeliveries } from "./window.ts";
