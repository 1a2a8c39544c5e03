/** Limits that decoders check before they allocate memory. Sources: Kafka 4.4, and entry N4 (malformed input) in docs/internals/hazards.md. */

export const ARRAY_ELEMENTS_MAX = 1_000_000;
/** Maximum total number of array elements in one message. Prevents nested arrays from using excessive memory when decoded. */
export const MESSAGE_ELEMENTS_MAX = 4_000_000;
/**
 * Maximum total number of array elements in a client's request. A handler processes all of them in one turn of the event loop. Enough to
 * name 100,000 partitions (`max.partitions`) in as many topics.
 */
export const REQUEST_ELEMENTS_MAX = 250_000;
/**
 * Handlers copy a name into a key, record or error message for each element of the arrays that follow it. This is the maximum total size of
 * those copies in a client's request, not counting the first `TOPIC_NAME_LENGTH_MAX` bytes of each.
 */
export const REQUEST_NAME_COPIES_BYTES_MAX = 32 * 1024 * 1024;
/**
 * Bytes of memory that a message's decoded arrays may use for each encoded byte. Real Kafka messages need at most 12. Without this limit, a
 * malicious message could use 53.
 */
export const MEMORY_PER_BYTE_MAX = 16;
/** Bytes of memory that the decoded arrays of any message may use, in addition to `MEMORY_PER_BYTE_MAX` for each encoded byte. */
export const MEMORY_BYTES_FREE = 64 * 1024;
/** Maximum number of tagged fields in a struct. */
export const TAGGED_FIELDS_MAX = 10_000;
/** Maximum length of a string in bytes, as in Kafka. Also applies to compact strings, although their encoding allows more. */
export const STRING_BYTES_MAX = 32_767;
/** Maximum number of characters in an error message. */
export const EXPLANATION_CHARS_MAX = 1_000;
/** Maximum size of an unsigned 32-bit varint in bytes. */
export const VARINT_BYTES_MAX = 5;
