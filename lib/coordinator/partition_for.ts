/** Finds the partition of a group in `__consumer_offsets`. Must match Kafka, because client tools calculate it too. */

const INT32_MIN = -(2 ** 31);

/**
 * Returns the absolute value of Java's `String.hashCode`, modulo `partitionCount`. The hash -2^31 has no absolute value in Java. Kafka uses
 * 0 instead.
 */
export function partitionFor(key: string, partitionCount: number): number {
  let hash = 0;
  for (let i = 0; i < key.length; i++) hash = (Math.imul(hash, 31) + key.charCodeAt(i)) | 0;
  return (hash === INT32_MIN ? 0 : Math.abs(hash)) % partitionCount;
}
