/**
 * Decodes the subscribed topics from a consumer's JoinGroup metadata. The coordinator needs them to protect their offsets from expiry and
 * deletion. Reads only the fields of ConsumerProtocolSubscription v0, with which all later versions begin.
 */

const utf8 = new TextDecoder();

/** Returns the number of subscribed topics that the metadata announces, or null if it has another format. */
export function topicCountOf(metadata: Uint8Array): number | null {
  const view = new DataView(metadata.buffer, metadata.byteOffset, metadata.byteLength);
  if (metadata.byteLength < 6 || view.getInt16(0) < 0) return null;
  const count = view.getInt32(2);
  // Each topic name needs at least two bytes. A count that does not fit into the metadata is invalid.
  return count < 0 || count > (metadata.byteLength - 6) / 2 ? null : count;
}

/** Returns the names of the subscribed topics, or null if the metadata has another format. */
export function subscribedTopics(metadata: Uint8Array): readonly string[] | null {
  const count = topicCountOf(metadata);
  if (count === null) return null;
  const view = new DataView(metadata.buffer, metadata.byteOffset, metadata.byteLength);
  const topics: string[] = [];
  let position = 6;
  for (let i = 0; i < count; i++) {
    if (position + 2 > metadata.byteLength) return null;
    const length = view.getInt16(position);
    position += 2;
    if (length < 0 || position + length > metadata.byteLength) return null;
    topics.push(utf8.decode(metadata.subarray(position, position + length)));
    position += length;
  }
  return topics;
}
