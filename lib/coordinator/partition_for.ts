/** Maps a group id to its partition of `__consumer_offsets`. The mapping must match Kafka's, because client tools compute it too. */

const INT32_MIN = -(2 ** 31);

/**
 * Returns `abs(key.hashCode()) % partitionCount` with Java's string hash. Like Kafka, treats the hash -2^31 as 0, since `abs` overflows.
 */
export function partitionFor(key: string, partitionCount: number): number {
  let hash = 0;
  for (let i = 0; i < key.length; i++) hash = (Math.imul(hash, 31) + key.charCodeAt(i)) | 0;
  return (hash === INT32_MIN ? 0 : Math.abs(hash)) % partitionCount;
}
