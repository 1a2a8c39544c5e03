/**
 * A receipt names one delivery of a record, so that any node can acknowledge it. Its secret is the random member id that holds the lock.
 * The checksum only recognizes a receipt that is damaged or belongs to another group.
 */
import type { PartitionId } from "../types.ts";
import { hash, type Uuid } from "../../protocol/mod.ts";

export interface Delivery extends PartitionId {
  readonly offset: number;
  readonly memberId: string;
}

const FORM = /^([\w-]{22})\.(\d{1,9})\.(\d{1,15})\.([\w-]{22})\./;

export function receiptOf(groupId: string, { topicId, partition, offset, memberId }: Delivery): string {
  const text = `${topicId}.${partition}.${offset}.${memberId}.`;
  return text + hash("sha256", text + groupId).subarray(0, 4).toHex();
}

/** Returns null unless `receipt` is a receipt of this group. */
export function deliveryOf(groupId: string, receipt: string): Delivery | null {
  const [, topicId, partition, offset, memberId] = FORM.exec(receipt) ?? [];
  if (memberId === undefined) return null;
  const delivery = { topicId: topicId as Uuid, partition: Number(partition), offset: Number(offset), memberId };
  return receiptOf(groupId, delivery) === receipt ? delivery : null;
}
